/** The theme follows the system until the user chooses one. */
import type { VNode } from "preact";

const KEY = "caxton-theme";

export function applyTheme(): void {
  document.documentElement.style.colorScheme = localStorage.getItem(KEY) ?? "";
}

export function ThemeButton(): VNode {
  const toggle = (): void => {
    const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
    if (localStorage.getItem(KEY) === null)
      localStorage.setItem(KEY, system === "dark" ? "light" : "dark");
    else localStorage.removeItem(KEY);
    applyTheme();
  };
  return (
    <button
      type="button"
      class="plain"
      onClick={toggle}
      aria-label="Switch between light and dark"
      title="Light or dark"
    >
      <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
        <circle cx="8" cy="8" r="6.5" fill="none" stroke="currentColor" stroke-width="1.5" />
        <path d="M8 1.5a6.5 6.5 0 0 1 0 13z" fill="currentColor" />
      </svg>
    </button>
  );
}
