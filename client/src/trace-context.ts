/** Passes the application's OpenTelemetry trace on to the store (W3C Trace Context). */

/** What an SDK registers with `@opentelemetry/api` 1.x. */
interface Registered {
  readonly context?: { active(): unknown };
  readonly propagation?: { inject(context: unknown, carrier: object, setter: object): void };
}

/**
 * The global through which all copies of that package find the SDK. Importing our own copy wouldn't
 * do: it ignores an SDK that was registered through an older minor version.
 */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");

/** Returns the headers for the active span, or none if the application doesn't trace. */
export function traceHeaders(): Record<string, string> {
  const headers: Record<string, string> = {};
  const api: Registered | undefined = Reflect.get(globalThis, REGISTERED);
  if (api?.context === undefined) return headers;
  // Baggage can hold personal data, for which the store has no use.
  const set = (_: object, name: string, value: string): void => {
    if (name === "traceparent" || name === "tracestate") headers[name] = value;
  };
  api.propagation?.inject(api.context.active(), headers, { set });
  return headers;
}
