/** Globals of the web in an agent give what they give in Node: each expression is evaluated in both. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runInNewContext, runInThisContext } from "node:vm";
import { pino } from "pino";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startKernel } from "../../src/node/start-kernel.ts";
import type { RunningKernel } from "../../src/node/node-kernel.ts";
import { loadConfig } from "../../src/base/config/config.ts";
import { openEmbeddedStorage, type Storage } from "../../src/storage/index.ts";
import { PATCHED_CASES } from "./patched-cases.ts";

const EXPRESSIONS = {
  patches: PATCHED_CASES,
  url: [
    "new URL('../b?x=1#y', 'https://ada:pw@example.com:8080/a/c').href",
    "new URL('https://münchen.example/ü?q=ü').href",
    "[...new URL('https://x.example/?a=1&b=2&a=3').searchParams].join('|')",
    "(() => { const u = new URL('https://x.example/a'); u.searchParams.append('k', 'a b&c'); u.hash = 'h'; return String(u); })()",
    "(() => { const u = new URL('https://x.example/a?b=1'); u.search = '?c=2'; u.port = '99'; u.pathname = '/z z'; return [u.searchParams.get('c'), JSON.stringify(u), u.origin]; })()",
    "new URL('nonsense')",
    "URL.canParse('/a', 'https://x.example')",
    "URL.parse('nonsense')",
    "new URLSearchParams({ a: '1 2', b: 'ü!~*' }).toString()",
    "new URLSearchParams('?a=%FCb%C3%BC&c&=d&a=+').getAll('a')",
    "(() => { const p = new URLSearchParams([['b', 1], ['a', 2], ['b', 3]]); p.set('b', 9); p.sort(); return [String(p), p.size, p.has('a', '2')]; })()",
    "Object.prototype.toString.call(new URL('a:b'))",
  ],
  events: [
    "(() => { const t = new EventTarget(), seen = []; t.addEventListener('x', (e) => seen.push(e.type, e.detail), { once: true }); t.dispatchEvent(new CustomEvent('x', { detail: 5 })); t.dispatchEvent(new Event('x')); return seen; })()",
    "(() => { const t = new EventTarget(), seen = []; const f = () => seen.push(1); t.addEventListener('x', f); t.addEventListener('x', f); t.addEventListener('x', { handleEvent: (e) => { e.stopImmediatePropagation(); seen.push(2); } }); t.addEventListener('x', () => seen.push(3)); t.dispatchEvent(new Event('x')); return seen; })()",
    "(() => { const t = new EventTarget(); t.addEventListener('x', (e) => e.preventDefault()); return t.dispatchEvent(new Event('x', { cancelable: true })); })()",
    "(() => { const c = new AbortController(); let n = 0; c.signal.onabort = () => n++; c.abort(); c.abort(); return [n, c.signal.aborted, c.signal.reason.name, c.signal.reason.message, c.signal.reason.code]; })()",
    "AbortSignal.any([new AbortController().signal, AbortSignal.abort('why')]).reason",
    "(() => { const a = new AbortController(), any = AbortSignal.any([a.signal]); a.abort('late'); return any.reason; })()",
    "AbortSignal.abort().throwIfAborted()",
    "new Promise((resolve) => { const { port1, port2 } = new MessageChannel(); port1.onmessage = ({ data }) => { port1.close(); resolve([...data]); }; port2.postMessage(new Set([1])); })",
    "new AbortSignal()",
    "new Promise((resolve) => { const s = AbortSignal.timeout(1); s.onabort = () => resolve(s.reason.name); })",
    "(() => { const e = new DOMException('m', 'AbortError'); return [String(e), e instanceof Error, e.code, DOMException.name]; })()",
  ],
  text: [
    "new TextDecoder().decode(new Uint8Array([0xff, 65]))",
    "new TextDecoder('utf-8', { fatal: true }).decode(new Uint8Array([0xff, 65]))",
    "new TextDecoder('latin1').decode(new Uint8Array([0xe4, 0x80, 65])) + new TextDecoder('latin1').encoding",
    "new TextDecoder('utf-16le').decode(new Uint8Array([65, 0, 0x3d, 0xd8, 0x00, 0xde]))",
    "(() => { const d = new TextDecoder(), b = new TextEncoder().encode('a😀ü'); return [...b].map((x) => d.decode(Uint8Array.of(x), { stream: true })).join('|') + d.decode(); })()",
    "new TextDecoder().decode(new Uint8Array([0xef, 0xbb, 0xbf, 65])).length",
    "new TextDecoder('klingon')",
    "new TextEncoder().encode('a😀ü'.slice(0, 2)).join()",
    "(() => { const t = new Uint8Array(4), r = new TextEncoder().encodeInto('a😀ü', t); return [r.read, r.written, ...t]; })()",
    "btoa('ü') + atob(' YW Jj ')",
    "btoa('😀')",
    "atob('a')",
  ],
  clone: [
    "(() => { const e = structuredClone(new RangeError('x', { cause: new Map([[1, 2]]) })); return [e instanceof RangeError, e.message, e.cause.get(1)]; })()",
    "structuredClone(() => 1)",
    "JSON.stringify(structuredClone(JSON.parse('{\\x22__proto__\\x22: {}, \\x22a\\x22: null}')))",
    "structuredClone([1, , 3]).length + String(structuredClone(Object(1n)))",
    "structuredClone(new WeakMap())",
    "(() => { const b = new ArrayBuffer(4); const c = structuredClone({ b }, { transfer: [b] }); return [b.byteLength, c.b.byteLength]; })()",
    "(() => { const a = { v: new Float32Array([1, 2]).subarray(1) }; a.self = a; const c = structuredClone(a); return [c.self === c, c.v[0], c.v.length]; })()",
  ],
  crypto: [
    "crypto.subtle.digest('SHA-256', new TextEncoder().encode('abc')).then((d) => new Uint8Array(d).join())",
    "(async () => { const k = await crypto.subtle.importKey('raw', new Uint8Array(200).fill(7), { name: 'HMAC', hash: 'SHA-512' }, true, ['sign', 'verify']); const s = await crypto.subtle.sign('HMAC', k, new Uint8Array(3)); return [new Uint8Array(s).join(), await crypto.subtle.verify('HMAC', k, s, new Uint8Array(3)), await crypto.subtle.verify('HMAC', k, s, new Uint8Array(4)), JSON.stringify((await crypto.subtle.exportKey('jwk', k)).k)]; })()",
    "/^[\\da-f]{8}-[\\da-f]{4}-4[\\da-f]{3}-[89ab][\\da-f]{3}-[\\da-f]{12}$/.test(crypto.randomUUID())",
    "crypto.getRandomValues(new Uint8Array(70000))",
    "new Set(crypto.getRandomValues(new Uint32Array(8))).size",
  ],
  http: [
    "[...new Headers([['B', ' 1 '], ['a', '2'], ['b', '3'], ['set-cookie', 'x'], ['set-cookie', 'y']])].join('|')",
    "new Headers({ 'a b': '1' })",
    "(async () => { let ended = false; const reader = new Response((async function* () { try { yield Uint8Array.of(1); } finally { await 0; await 0; ended = true; } })()).body.getReader(); await reader.read(); await reader.cancel(); return ended; })()",
    "new Response((async function* () { yield 'ä'; })()).body.getReader().read().then(({ value }) => [...value])",
    "(() => { const steps = [{ value: 'a' }, { done: 1 }]; return new Response({ [Symbol.asyncIterator]: () => ({ next: async () => steps.shift() }) }).text(); })()",
    "(async () => { const a = new Request('https://x.example', { method: 'POST', body: (async function* () { yield 'A'; })(), duplex: 'half' }); const b = new Request(a), clone = b.clone(); return [await b.text(), a.bodyUsed, await clone.text()]; })()",
    "new Blob(['\\ufeffab']).text()",
    "(() => { const h = new Headers([['cookie', 'a=1'], ['Cookie', 'b=2']]); return [h.get('cookie'), ...h]; })()",
    "(async () => { const a = new Response('abc'); a.body; const b = a.clone(); (await a.bytes())[0] = 88; return b.text(); })()",
    "(async () => { const own = new Uint8Array([1]); (await new Response(ReadableStream.from([own])).bytes())[0] = 2; return own[0]; })()",
    "Promise.all([undefined, null, 1, {}, new ArrayBuffer(1), new Uint16Array(1)].map((chunk) => new Response(ReadableStream.from([chunk])).text().catch((error) => error.name)))",
    "(() => { const a = new Headers({ a: '1' }); const b = new Headers(a); b.append('a', '2'); return [a.get('a'), b.get('a')]; })()",
    "new Response('\\ufeffab\\ufeff').text()",
    "Response.json({ a: 1 }, { status: 201 }).json()",
    "(async () => { const r = new Response('ü', { headers: { x: 'y' } }); const c = r.clone(); return [await r.text(), r.bodyUsed, await c.text(), r.ok, r.headers.get('content-type'), c.headers.get('x')]; })()",
    "new Response('a').text().then((t) => t, String)",
    "(async () => { const r = new Response('a'); await r.text(); return r.text(); })()",
    "[5, ['PURGE'], 'dElEtE'].map((method) => new Request('https://x.example', { method }).method)",
    "(() => { try { return new Request('https://x.example', { method: 'poſt' }).method === 'POST'; } catch { return false; } })()",
    "[Headers.length, [...new Headers(undefined)]]",
    "(async () => { const r = new Request('https://x.example/a b', { method: 'post', body: new URLSearchParams({ a: '1' }) }); return [r.url, r.method, r.headers.get('content-type'), (await r.formData()).get('a')]; })()",
    "new Request('https://x.example', { body: 'x' })",
    "(async () => { const d = new FormData(); d.append('a\\x22\\n', 'ü\\n1'); d.append('f', new File(['ab'], 'n\\x22.txt', { type: 'text/plain' })); d.append('g', new Blob(['c'])); const r = new Request('https://x.example', { method: 'POST', body: d }); const [type, boundary] = r.headers.get('content-type').split('boundary='); return [type, (await r.text()).replaceAll(boundary, 'b')]; })()",
    "(async () => { const d = new FormData(); d.append('a\\x22', '1\\r\\n2'); d.append('f', new File([new Uint8Array([0, 13, 10, 45, 45, 255])], 'ä.bin')); d.append('e', ''); const f = await new Response(d).formData(); return Promise.all([...f].map(async ([n, v]) => [n, typeof v === 'string' ? v : [v.name, v.type, new Uint8Array(await v.arrayBuffer()).join()]])); })()",
    "[{}, { redirect: 'manual' }].map((o) => new Request(new Request('https://x.example', o)).redirect)",
    "new Request('/relative')",
    ...[
      ["", "x\r\n--b-"],
      ['; filename="a\u2028b"', "x\r\n--b--"],
      ['; filename="a"\r\nContent-Transfer-Encoding: base64', "w6Q=\r\n--b--"],
    ].map(([more, rest]) => {
      const body = `--b\r\nContent-Disposition: form-data; name="f"${more}\r\n\r\n${rest}`;
      return `new Response(${JSON.stringify(body)}, { headers: { "content-type": "multipart/form-data; boundary=b" } })
        .formData().then((form) => form.get("f")).then(async (f) => [f.name, await f.text?.()])`;
    }),
    "(async () => { const f = new File(['ab', new Uint8Array([99])], 'n.txt', { type: 'Text/Plain' }); const d = new FormData(); d.append('f', f); return [d.get('f').name, f.size, await f.slice(1).text(), f.type, f instanceof Blob]; })()",
  ],
  streams: [
    "(async () => { let t = ''; for await (const c of new Response('a😀').body.pipeThrough(new TextDecoderStream())) t += c; return t; })()",
    "(async () => { const s = new ReadableStream({ start(c) { c.enqueue(1); c.enqueue(2); c.close(); } }).pipeThrough(new TransformStream({ transform: (x, c) => c.enqueue(x * 2) })); const out = []; for await (const x of s) out.push(x); return out; })()",
    "(async () => { const r = new Response('ab'); await r.body.cancel(); return r.text(); })()",
    "(async () => { const r = new Response('ab'), reader = r.body.getReader(); await reader.read(); reader.releaseLock(); return r.bodyUsed; })()",
    "(async () => { const r = new Response('ab'); await r.text(); return r.body.getReader().read(); })()",
    "(async () => { const seen = []; await new Response('ab').body.pipeTo(new WritableStream({ write: (x) => void seen.push(...x) })); return seen; })()",
  ],
  numbers: [
    "[0, -0, 5, -1234567.891, 0.0005, 1e21, 1.005, NaN, -Infinity].map((n) => n.toLocaleString())",
    "[1234567.891, 1234.5, -0.5].map((n) => [n.toLocaleString('de-DE'), n.toLocaleString('en-IN'), n.toLocaleString('fr-FR'), n.toLocaleString('es-ES')])",
    "[1234.5, -3, 0.005].map((n) => ['USD', 'EUR', 'JPY', 'CHF', 'CAD', 'KWD'].map((currency) => n.toLocaleString('en-US', { style: 'currency', currency })))",
    "[1234.5, -3].map((n) => ['USD', 'EUR', 'CHF'].map((currency) => new Intl.NumberFormat('de-DE', { style: 'currency', currency }).format(n)))",
    "[0.123, 1.005, 12].map((n) => [n.toLocaleString('en-US', { style: 'percent' }), n.toLocaleString('de-DE', { style: 'percent', minimumFractionDigits: 1 })])",
    "[1.005, 8.345, 1.45, 2.5, 0.045].map((n) => [0, 1, 2].map((d) => n.toLocaleString('en-US', { minimumFractionDigits: d, maximumFractionDigits: d })))",
    "[123456, 0.0012345, 9.99, 0].map((n) => [n.toLocaleString('en-US', { maximumSignificantDigits: 2 }), n.toLocaleString('en-US', { minimumSignificantDigits: 4 })])",
    "[(12345678901234567890n).toLocaleString(), (7).toLocaleString('en-US', { minimumIntegerDigits: 3, useGrouping: false }), (5).toLocaleString('en-US', { signDisplay: 'always' })]",
    "new Intl.NumberFormat('en-US', { style: 'currency', currency: 'USD' }).formatToParts(-1234.5).map((p) => p.type + p.value)",
    "[1, 2].map(new Intl.NumberFormat('en-US', { minimumFractionDigits: 1 }).format)",
    "new Intl.NumberFormat('en-US', { style: 'currency' })",
    "['year', 'month', 'week', 'day', 'hour', 'minute', 'second', 'millisecond'].map((unit) => ['long', 'short', 'narrow', undefined].map((unitDisplay) => [1, 2, -1.5, 1234].map((n) => n.toLocaleString('en-US', { style: 'unit', unit, unitDisplay }))))",
    "new Intl.NumberFormat('en-US', { style: 'unit' })",
  ],
  dates: [
    "['en-US', 'de-DE', 'sv-SE', 'en-CA', 'en-GB', 'fr-FR', 'ja-JP'].map((l) => { const d = new Date(Date.UTC(2026, 1, 7, 15, 4, 9)); return [d.toLocaleString(l), d.toLocaleDateString(l), d.toLocaleTimeString(l)]; })",
    "['en-US', 'de-DE', 'ru-RU'].map((l) => ['full', 'long', 'medium', 'short'].map((dateStyle) => [new Date(0).toLocaleDateString(l, { dateStyle }), new Date(0).toLocaleString(l, { dateStyle, timeStyle: 'short' })]))",
    "['en-US', 'de-DE', 'ru-RU', 'en-GB'].map((l) => [{ weekday: 'long', year: 'numeric', month: 'long', day: 'numeric' }, { month: 'short', day: '2-digit' }, { month: 'long', year: 'numeric' }, { year: '2-digit', month: '2-digit', day: '2-digit' }, { weekday: 'short' }, { month: 'long' }, { month: 'long', day: 'numeric', hour: 'numeric', minute: '2-digit' }].map((o) => new Date(1e12).toLocaleDateString(l, o)))",
    "[{ hour: 'numeric' }, { hour: '2-digit', minute: '2-digit' }, { hour12: false }, { hourCycle: 'h23', hour: '2-digit', minute: '2-digit', second: '2-digit' }, { minute: 'numeric', second: 'numeric' }, { timeStyle: 'medium' }].map((o) => [0, 43200000, 46800000].map((ms) => new Date(ms).toLocaleTimeString('en-US', o)))",
    "new Intl.DateTimeFormat('en-US', { year: 'numeric', month: '2-digit', day: '2-digit', hour: '2-digit', minute: '2-digit', second: '2-digit', hour12: false, era: 'short' }).formatToParts(new Date(0)).map((p) => p.type + ':' + p.value)",
    "[Intl.DateTimeFormat().resolvedOptions().timeZone, new Date(NaN).toLocaleString()]",
    "new Intl.DateTimeFormat().format(NaN)",
  ],
  zones: [
    "['Europe/Berlin', 'America/New_York', 'Asia/Kolkata', 'Australia/Lord_Howe', 'Europe/London', 'US/Pacific', '+05:30'].map((timeZone) => [0, 9.5e11, 1.7e12, 1.75e12, 2.51e12].map((ms) => new Date(ms).toLocaleString('sv-SE', { timeZone })))",
  ],
  "zone names": [
    "['Europe/Berlin', 'America/New_York', 'Asia/Kolkata', 'UTC'].map((timeZone) => ['short', 'shortOffset', 'longOffset'].map((timeZoneName) => [1.7e12, 1.72e12].map((ms) => new Date(ms).toLocaleTimeString('en-US', { timeZone, timeZoneName }))))",
    "(() => { let all = ''; for (let ms = 1.6e12; ms < 1.8e12; ms += 86400000 * 13.37) all += new Date(ms).toLocaleTimeString('en-US', { timeZone: 'Europe/London' }); return all; })()",
    "new Date(0).toLocaleString('en-US', { timeZone: 'Mars/Olympus' })",
  ],
  order: [
    "['b', 'a', 'B', 'A', 'ä', 'z', 'Z', 'á', 'Ä', 'a b', 'a-b', 'ab', '1', '_', 'ß', 'st', 'é', 'f', ' ', 'ø', 'æ', 'я', 'а', '中'].sort((a, b) => a.localeCompare(b))",
    "['img10', 'img9', 'img1', 'Img2'].sort(new Intl.Collator(undefined, { numeric: true }).compare)",
    "['base', 'accent', 'case', 'variant'].map((sensitivity) => [['a', 'á'], ['a', 'A'], ['a', 'b'], ['résumé', 'Resume']].map(([a, b]) => a.localeCompare(b, 'en', { sensitivity })))",
    "['ö', 'z', 'å', 'a', 'ä', 'o'].sort((a, b) => a.localeCompare(b, 'sv'))",
    "['résumé', 'resume', 'Résumé', 'Resume', 'resumes', 'résumés'].sort(Intl.Collator('de').compare)",
  ],
  lists: [
    "[0, 1, 2, 3, 11, 12, 21, 22, 113].map((n) => [new Intl.PluralRules('en').select(n), new Intl.PluralRules('en-US', { type: 'ordinal' }).select(n)])",
    "[[], ['a'], ['a', 'b'], ['a', 'b', 'c']].map((l) => ['conjunction', 'disjunction', 'unit'].map((type) => ['long', 'short', 'narrow', undefined].map((style) => new Intl.ListFormat('en', { type, style }).format(l))))",
    "[-1234.5, -2, -1, -0, 0, 1, 2].map((n) => ['always', 'auto'].map((numeric) => ['seconds', 'minute', 'day', 'week', 'year'].map((unit) => new Intl.RelativeTimeFormat('en', { numeric }).format(n, unit))))",
    "[new Intl.RelativeTimeFormat('en').formatToParts(-3, 'days'), new Intl.RelativeTimeFormat('en').format(1, 'score')]",
    "new Intl.RelativeTimeFormat('en').formatToParts(-3, 'days')",
  ],
  searching: [
    String.raw`[/"b"\s*:/, /"c"/, /x|b/, /x?b/, /x{0}b/, /B/i, /a(x|")b/, /x[(]|b/, /x\(|b/, /x[|]b/, /b$/m, /a(?<=^a)/, /-\u{1F600}/u].map((e) =>
      [0, 8190, 8191, 8192, 20000].flatMap((n) => ["a", '"'].map((fill) => +e.test(fill.repeat(n) + '"b" : b\n-😀' + "z".repeat(9000)))).join(""))`,
    String.raw`[/"(?:_|\\u005[fF])p/, /"(?:_|)p/, /"(?:_|x)?p/, /"(?:[_x]|y)p/, /"(?:"|_)p/, /"(?:x|y)|p/].map((e) =>
      [0, 300, 8191, 8192].flatMap((n) => ['"_p', '"p', '"""p', '"\\u005Fp', '"_"_p', '"_'].map((end) => +e.test("a".repeat(n) + end + "z".repeat(300)))).join(""))`,
    "[/b/g, /b/y].map((e) => [e.test('a'.repeat(9000) + 'b'), e.lastIndex])",
    "Object.assign(/b/, { exec: () => [] }).test('a'.repeat(9000))",
    "[/a(b)/.test('-'.repeat(9000) + 'ab'), /1/.test(1), RegExp.prototype.test.name]",
  ],
  sorting: [
    "[0, 1, 2, 3, 5, 12, 40, 63].map((n) => { const items = () => Array.from({ length: n }, (_, i) => ({ i, r: (i * 7) % 5 })); return [(a, b) => (a.r < b.r ? 1 : -1), (a, b) => a.r > b.r, () => 1, (a, b) => b.r - a.r, () => NaN].map((f) => [items().sort(f).map((x) => x.i).join(), items().toSorted(f).map((x) => x.i).join()]); })",
    "(() => { const a = [3, undefined, , 1, undefined, 2]; a.sort((x, y) => x - y); return [a, a.length, 4 in a, 5 in a, a.toSorted((x, y) => y - x)]; })()",
    "[[10, 9, 1].sort(), ['b', undefined, 'a'].toSorted(), Array.from({ length: 200 }, (_, i) => i % 7).sort((a, b) => a - b).join('')]",
    "[1].sort(5)",
    "(() => { const a = [2, 1]; return a.sort((x, y) => x - y) === a && a.sort.name + a.sort.length; })()",
  ],
  "last match": [
    "/(\\d+)-(x)?/.test('ab 12-') && [RegExp.$1, RegExp.$2, RegExp.$3, RegExp.lastMatch]",
    "'a1b2'.replace(/[a-z](\\d)/g, () => RegExp.$1)",
    "/a(?:x|y)(\\d)/.test('ay1 ' + 'z'.repeat(300) + ' ax2') && RegExp.$1",
  ],
  buffers: [
    "['', 'hé>?', '\\ufeff中😀', '\\ud800x'].map((text) => { const b = Buffer.from(text); return [[...b], Buffer.byteLength(text), b.toString(), ...['hex', 'base64', 'base64url', 'latin1', 'UTF-8'].map((to) => b.toString(to))]; })",
    "['aGk', 'aGk=', 'aG k=\\n', 'aGk=aGk=', 'a', '_-+/', 'a*G?k', '__-_', 'aGl='].map((text) => ['base64', 'base64url'].map((from) => [...Buffer.from(text, from)]))",
    "['0aF', '0axx01', 'xx', ''].map((text) => [...Buffer.from(text, 'hex')])",
    "[[1], [1, 3], [-2, 2], [3, 1], [0, 99], [undefined, 2]].map(([start, end]) => ['utf8', 'hex', 'base64'].map((to) => Buffer.from('abcd').subarray(1).toString(to, start, end)))",
    "[[0xff, 65], [0xe4, 0xb8], [0xf0, 0x9f, 0x98, 65], [0xc0, 0x80], [0xed, 0xa0, 0x80]].map((bytes) => Buffer.from(bytes).toString())",
    // Embeddings of models arrive as base64. A slow conversion would exceed the fuel of a turn.
    "Buffer.from('YWJj'.repeat(250000), 'base64').toString('base64').length + Buffer.from('ü'.repeat(250000)).toString().length",
    "Buffer.from('a', 'utf9')",
  ],
  surroundings: [
    "[(globalThis.self ?? globalThis) === globalThis, typeof navigator.userAgent, typeof performance.now()]",
    "['table', 'time', 'timeEnd', 'group', 'groupEnd', 'dir', 'assert', 'count'].map((name) => typeof console[name])",
    "new Promise((resolve) => queueMicrotask(() => resolve('ran')))",
  ],
} as const;

/** Runs in Node and in the agent. */
const EVALUATE = `async function evaluate(expression) {
  try {
    const value = await (0, eval)("(" + expression + ")");
    return typeof value + " " + JSON.stringify(value);
  } catch (error) {
    return "throws " + error.name;
  }
}`;
const evaluate = runInThisContext(`${EVALUATE}; evaluate`) as (text: string) => Promise<string>;

const directory = mkdtempSync(join(tmpdir(), "caxton-globals-"));
const config = loadConfig({
  sets: [`storage.directory=${directory}`, "workers.count=1", "partitions.count=1"],
});
let storage: Storage;
let kernel: RunningKernel;

beforeAll(async () => {
  storage = await openEmbeddedStorage(config.storage);
  kernel = await startKernel({ storage, config, log: pino({ level: "silent" }) });
});

// The compiler of AssemblyScript replaces `sort`, if an earlier file of this process has loaded it.
beforeAll(() => {
  const arrays = Array.prototype;
  const [replaced, native] = [arrays.sort, runInNewContext("[].sort") as typeof arrays.sort];
  arrays.sort = native;
  return () => {
    arrays.sort = replaced;
  };
});

afterAll(async () => {
  await kernel.stop();
  await storage.close();
  rmSync(directory, { recursive: true, force: true });
});

async function runInAgent(name: string, expressions: readonly string[]): Promise<string[]> {
  // An agent has this global only if its code names it, and not only a text.
  const buffer = name === "buffers" ? "globalThis.Buffer = Buffer;" : "";
  const program = `${EVALUATE} ${buffer}
    const expressions = ${JSON.stringify(expressions)};
    export const onMessage = () => Promise.all(expressions.map(evaluate));`;
  const manifest = {
    apiVersion: "caxton/v1",
    kind: "Agent",
    metadata: { name },
    spec: { attemptsMax: 1 },
  };
  await kernel.agents.deploy({
    manifest: JSON.stringify(manifest),
    source: { kind: "source", language: "typescript", files: new Map([["index.ts", program]]) },
    resetMemory: false,
  });
  const { reply } = await kernel.messages.ask({
    receiver: `default/${name}/one`,
    content: Buffer.alloc(0),
    contentType: "text/plain",
  });
  return JSON.parse(Buffer.from(reply.content).toString()) as string[];
}

test("a locale that the program does not name is refused", async () => {
  const [result] = await runInAgent("refused", ["(5).toLocaleString(['d', 'e'].join(''))"]);
  expect(result).toBe("throws RangeError");
});

test("forms are read however their parameters are written", async () => {
  const spellings = {
    "name=title": "title",
    'NAME = "a;b" ; FileName=a.txt': "a;b a.txt",
    'filename="x; name=y";name=f': "f x; name=y",
    'name="say \\"hi\\""; filename="C:\\dir\\"': 'say "hi" C:\\dir\\',
    "name=f;\r\n filename=r.txt; filename*=utf-8''r%C3%A9sum%C3%A9.txt": "f résumé.txt",
    "name=\"=?utf-8?B?Z3LDtsOfZQ==?=\"; filename*=ISO-8859-1'de'%E4": "größe ä",
  };
  const parts = Object.keys(spellings).map(
    (text) => `--b 1 \r\nContent-Disposition: form-data; ${text}\r\n\r\nvalue\r\n--b 1-inner\r\n`,
  );
  const read = (body: string): string =>
    `new Response(${JSON.stringify(`${body}--b 1--`)}, { headers: { "content-type": 'Multipart/Form-Data; a=b; Boundary="b 1"' } })
      .formData().then((form) => [...form].map(([name, value]) => value.name ? name + " " + value.name : name))`;
  expect(
    await runInAgent("forms", [read(parts.join("")), read("--b 1\r\nA: b\r\n\r\nc\r\n")]),
  ).toEqual([`object ${JSON.stringify(Object.values(spellings))}`, "throws TypeError"]);
});

test.each(Object.entries(EXPRESSIONS))("%s", async (name, expressions) => {
  const inAgent = await runInAgent(name.replace(" ", "-"), expressions);
  const shown = (results: readonly string[]) =>
    expressions.map((expression, i) => `${expression}\n  ${results[i]!}`);
  expect(shown(inAgent)).toEqual(shown(await Promise.all(expressions.map(evaluate))));
});
