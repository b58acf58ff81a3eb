/**
 * An editor for JSON, YAML and text, loaded on first use. It lives in a shadow root with
 * constructed style sheets, because the Content Security Policy forbids inline styles.
 */
import { defaultKeymap, history, historyKeymap, indentWithTab } from "@codemirror/commands";
import { json } from "@codemirror/lang-json";
import { yaml } from "@codemirror/lang-yaml";
import {
  bracketMatching,
  HighlightStyle,
  indentOnInput,
  syntaxHighlighting,
} from "@codemirror/language";
import { EditorState, type Extension } from "@codemirror/state";
import { drawSelection, EditorView, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Language } from "./highlight.ts";

export interface CodeEditorProps {
  readonly label: string;
  /** The initial text. To reset the editor, render it with another `key`. */
  readonly text: string;
  readonly language: Language;
  readonly onChange: (text: string) => void;
}

const languages: Readonly<Record<Language, () => Extension>> = { json, yaml, text: () => [] };

const colors = HighlightStyle.define([
  { tag: tags.propertyName, color: "var(--text)" },
  { tag: tags.string, color: "var(--accent)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--text)", fontWeight: "600" },
  { tag: [tags.punctuation, tags.comment], color: "var(--text-3)" },
]);

const theme = EditorView.theme({
  "&": { color: "var(--text)", backgroundColor: "var(--bg)", fontSize: "var(--size-small)" },
  "&.cm-focused": { outline: "2px solid var(--accent)", outlineOffset: "1px" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "17px" },
  ".cm-content": { caretColor: "var(--text)" },
  ".cm-cursor": { borderLeftColor: "var(--text)" },
  ".cm-gutters": { backgroundColor: "var(--bg)", color: "var(--text-3)", border: "none" },
  ".cm-selectionBackground": { backgroundColor: "var(--accent-soft) !important" },
});

function extensionsOf({ label, language, onChange }: CodeEditorProps): readonly Extension[] {
  return [
    lineNumbers(),
    history(),
    drawSelection(),
    indentOnInput(),
    bracketMatching(),
    syntaxHighlighting(colors),
    keymap.of([...defaultKeymap, ...historyKeymap, indentWithTab]),
    EditorView.lineWrapping,
    EditorView.contentAttributes.of({ "aria-label": label }),
    EditorView.updateListener.of(({ docChanged, state }) => {
      if (docChanged) onChange(state.doc.toString());
    }),
    languages[language](),
    theme,
  ];
}

export function CodeEditor(props: CodeEditorProps): JSX.Element {
  const container = useRef<HTMLDivElement>(null);
  const latest = useRef(props);
  latest.current = props;
  useEffect(() => {
    if (container.current === null) return;
    const root = container.current.shadowRoot ?? container.current.attachShadow({ mode: "open" });
    const onChange = (text: string): void => latest.current.onChange(text);
    const extensions = [...extensionsOf({ ...latest.current, onChange })];
    const state = EditorState.create({ doc: latest.current.text, extensions });
    const editor = new EditorView({ state, parent: root, root });
    editor.focus();
    return () => editor.destroy();
  }, []);
  return <div class="editor" ref={container} />;
}
