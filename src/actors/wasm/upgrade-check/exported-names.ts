/** Finds the names that the author's `exportState` or `export_state` can read. The patterns fit a bundle of JavaScript, and Python. */

const WORD = /[A-Za-z_$][\w$]*/g;
/** Begins a statement of the top level. A bundle indents these by two spaces. */
const STATEMENT = /^(?= {2}(?:async |function|var |class |\/\/ )|[A-Za-z_])/m;
const DECLARED = /^\s*(?:(?:async|function\*?|var|def|class) )*([^\s(=:;]+)/;
const EXPORT = /^(exportState|export_state)\d*$/;

/** Follows the functions, classes and variables of the top level that it names. The names lack the numbers that the bundler appends. */
export function exportedNames(source: string): Set<string> {
  const statements = Map.groupBy(source.split(STATEMENT), (text) => DECLARED.exec(text)?.[1] ?? "");
  const words = new Set(statements.keys().filter((name) => EXPORT.test(name)));
  // The function is a member of an object, or has another name.
  if (words.size === 0) return new Set(source.match(WORD));
  for (const word of words)
    for (const inner of statements.get(word)?.join().match(WORD) ?? []) words.add(inner);
  return new Set([...words].flatMap((word) => [word, word.replace(/\d+$/, "")]));
}
