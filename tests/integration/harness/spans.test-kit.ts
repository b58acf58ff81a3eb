/** Reads spans in OTLP's JSON format. */

export interface Span {
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  /** Those of the span and of its resource. */
  readonly attributes: Readonly<Record<string, unknown>>;
}

interface Attributed {
  readonly attributes?: readonly { readonly key: string; readonly value: object }[];
}

interface ResourceSpans {
  readonly resource: Attributed;
  readonly scopeSpans: readonly { readonly spans: readonly (Span & Attributed)[] }[];
}

function attributesOf({ attributes = [] }: Attributed): Span["attributes"] {
  return Object.fromEntries(attributes.map(({ key, value }) => [key, Object.values(value)[0]]));
}

export function parseSpans(json: string): readonly Span[] {
  return JSON.parse(json).resourceSpans.flatMap(({ resource, scopeSpans }: ResourceSpans) =>
    scopeSpans
      .flatMap(({ spans }) => spans)
      .map((span) => ({
        ...span,
        attributes: { ...attributesOf(resource), ...attributesOf(span) },
      })),
  );
}

export function childrenOf(parent: Span, spans: readonly Span[]): readonly string[] {
  return spans.filter((span) => span.parentSpanId === parent.spanId).map(({ name }) => name);
}
