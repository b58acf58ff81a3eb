/** The form "Who may do this?". Each change updates the URL, so that a result can be linked. */
import type { JSX } from "preact";
import { navigate, urlOf } from "../../route.ts";
import { type Question, questions } from "./question.ts";

function fetchJson({ verb, key }: Question): void {
  navigate(urlOf("access", { verb, key: key === "" ? null : key }), { replace: true });
}

export function QuestionForm({ question }: { question: Question }): JSX.Element {
  return (
    <search class="question" aria-label="Who may do this?">
      <h2>Who may do this?</h2>
      <span class="ranges">
        {questions.map(([verb, title]) => (
          <button
            key={title}
            type="button"
            class="btn quiet"
            aria-pressed={verb === question.verb}
            onClick={() => fetchJson({ ...question, verb })}
          >
            {title}
          </button>
        ))}
      </span>
      {question.verb === null || question.verb === "admin" ? null : (
        <input
          class="filter mono"
          type="text"
          aria-label="Key"
          placeholder="Key, such as app/settings"
          autocomplete="off"
          spellcheck={false}
          value={question.key}
          onInput={(event) => fetchJson({ ...question, key: event.currentTarget.value })}
        />
      )}
    </search>
  );
}
