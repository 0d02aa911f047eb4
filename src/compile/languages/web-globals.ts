/**
 * Names of web globals, keyed by the runtime file that defines them. A bundle contains only the runtime files that its
 * program needs, because all files together would cost every actor half a megabyte of memory.
 *
 * A program counts as needing a global if the name occurs in it as a whole word, even in a string, because programs also
 * access globals by `globalThis[name]` and `eval`. An unnecessary global only costs memory, but a missing global breaks
 * the program.
 */
const MODULES: Readonly<Record<string, readonly string[]>> = {
  "abort.ts": ["AbortController", "AbortSignal"],
  "blob.ts": ["Blob", "File", "FormData"],
  "console.ts": ["console"],
  "crypto.ts": ["crypto", "CryptoKey"],
  "dom-exception.ts": ["DOMException"],
  "events.ts": ["Event", "CustomEvent", "EventTarget"],
  "fetch.ts": ["fetch", "Request", "Response"],
  "headers.ts": ["Headers"],
  "intl/collator.ts": ["Intl", "localeCompare"],
  "intl/date-time-format.ts": [
    ...["Intl", "toLocaleString", "toLocaleDateString", "toLocaleTimeString"],
  ],
  "intl/lists.ts": ["PluralRules", "ListFormat"],
  "intl/number-format.ts": ["Intl", "toLocaleString"],
  "intl/relative-time.ts": ["RelativeTimeFormat"],
  "intl/time-zones.ts": ["timeZone"],
  "message-channel.ts": ["MessageChannel", "MessageEvent", "MessagePort"],
  "performance.ts": ["performance"],
  "regexp-search.ts": ["test"],
  "regexp-statics.ts": ["lastMatch"],
  "serving.ts": ["fetch", "Request", "Response"],
  "sockets.ts": ["onOpen", "onSocketMessage", "onClose", "sockets"],
  "sort.ts": ["sort", "toSorted"],
  "streams.ts": [
    ...["ReadableStream", "WritableStream", "TransformStream"],
    ...["TextEncoderStream", "TextDecoderStream"],
    ...["ByteLengthQueuingStrategy", "CountQueuingStrategy"],
  ],
  // This name is no global, and only selects the file.
  "streams/byte-streams.ts": ["ReadableByteStreamController"],
  "structured-clone.ts": ["structuredClone"],
  "surroundings.ts": ["self", "navigator", "WebSocket"],
  "text-coding.ts": ["TextEncoder", "TextDecoder"],
  "url.ts": ["URL"],
  "url-search-params.ts": ["URLSearchParams"],
};

export function webGlobalsOf(program: string): string[] {
  const words = new Set(program.match(/(?<![\w$])[A-Za-z]\w+(?![\w$])/g));
  // `response.body` and `{ body }` give a stream, without naming ReadableStream.
  if (/\.body\b|[{,]\s*body\s*[,}]/.test(program)) words.add("ReadableStream");
  // The clone of a response that is still arriving reads from a stream too.
  if (words.has("fetch") && program.includes(".clone()")) words.add("ReadableStream");
  // A body that is an async iterable becomes a stream. Compilers turn generators into code that names `Symbol.asyncIterator`.
  const hasBodies = ["fetch", "Request", "Response"].some((name) => words.has(name));
  if (hasBodies && /\basync (function)?\*|\basyncIterator\b/.test(program))
    words.add("ReadableStream");
  // Only a source with `type: "bytes"` makes a byte stream.
  if (words.has("ReadableStream") && words.has("bytes")) words.add("ReadableByteStreamController");
  // `ctx.resume(id)` returns a Response.
  if (/\.resume\([^)]/.test(program)) words.add("Response");
  // `ctx.signal` and `request.signal` need AbortController, even if the program does not name that class.
  if (words.has("signal")) words.add("AbortController");
  if (/\bRegExp\.\$\d/.test(program)) words.add("lastMatch");
  return Object.entries(MODULES)
    .filter(([, names]) => names.some((name) => words.has(name)))
    .map(([file]) => `caxton:web/${file}`);
}
