/** Mounts the console in its HTML page. */
import { render } from "preact";
import { followLinks } from "./route.ts";
import { begin } from "./session.ts";
import { App } from "./shell/app.tsx";
import { applyTheme } from "./shell/theme.ts";

export function start(): void {
  const container = document.getElementById("console");
  if (container === null) throw new Error("the page has no container for the console");
  applyTheme();
  followLinks();
  void begin();
  render(<App />, container);
}
