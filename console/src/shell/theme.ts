/** The light or dark theme. It follows the system until the user chooses one. */
import { type Signal, signal } from "@preact/signals";

/** Counts theme changes, so that scripts know when to redraw a canvas. */
export const themeChanges: Signal<number> = signal(0);

const THEME_NAME = "kvcluster.theme";

type Theme = "light" | "dark";

function isTheme(text: string | null): text is Theme {
  return text === "light" || text === "dark";
}

export function applyTheme(): void {
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
    themeChanges.value += 1;
  });
  const chosen = localStorage.getItem(THEME_NAME);
  if (isTheme(chosen)) document.documentElement.dataset["theme"] = chosen;
}

export function switchTheme(): void {
  const chosen = localStorage.getItem(THEME_NAME);
  const system: Theme = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const next: Theme = (isTheme(chosen) ? chosen : system) === "dark" ? "light" : "dark";
  // If the new theme is the system's, clear the stored choice so the page follows the system.
  if (next === system) localStorage.removeItem(THEME_NAME);
  else localStorage.setItem(THEME_NAME, next);
  document.documentElement.dataset["theme"] = next;
  themeChanges.value += 1;
}
