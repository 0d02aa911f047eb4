/** `«a|b»` in a program is `a` in its old version, and `b` in its new one. */
export const side = (text: string, index: number): string =>
  text.replaceAll(/«([^|»]*)\|([^»]*)»/g, (_, ...parts: string[]) => parts[index]!);
