/** Expressions for the faults that src/actors/wasm/quickjs/patches.ts corrects. web-globals.test.ts compares their results with those of Node. */

/** Returns an expression that gives iterators to a consumer. It logs whether each one is closed before the consumer ends. */
const closing = (consumer: string, sources = "Object.values(sources)"): string => `(() => {
  const pause = async () => { for (let i = 0; i < 9; i++) await i; };
  const steps = (log, next) => ({ [Symbol.asyncIterator]() { return this; }, next, async return() { await pause(); log.push("closed"); return {}; } });
  const sources = {
    async *slow(log) { try { yield 1; } finally { await pause(); log.push("closed"); } },
    async *failing(log) { try { yield 1; } finally { await pause(); log.push("closed"); throw "in finally"; } },
    *plain(log) { try { yield 1; } finally { log.push("closed"); } },
    *rejecting(log) { try { yield Promise.reject("in value"); } finally { log.push("closed"); throw "in finally"; } },
    finite: (log, count = 0) => steps(log, async () => ({ value: 1, done: count++ > 0 })),
    broken: (log) => steps(log, () => Promise.reject("in next")),
    primitive: (log) => steps(log, async () => 1),
    unreadable: (log) => steps(log, async () => ({ get value() { throw "in getter"; } })),
  };
  return Promise.all(${sources}.map(async (source) => {
    const log = [];
    log.push(await (${consumer})(source(log)).catch((error) => error.name ?? error));
    await pause().then(pause);
    return log;
  }));
})()`;

export const PATCHED_CASES: readonly string[] = [
  "[0n, 5n, -5n, 500n, -500n, -(2n ** 60n)].map((a) => [0.5, -0.5, 100.5, -100.5, -(2 ** 53), -(2 ** 60)].map((b) => [a < b, a >= b, b < a].join()))",
  "['12:30:00-08:00', '12:30:00.123456-05:00', '12:30:00-0800', '12:30:00-08', '12:30-08:00', '12:30+05:30', '12:30:00+01', '12:30:00 -0800', 'GMT-0800'].map((rest) => ['2027-01-10 ', 'Jan 10, 2027 ', '10-Jan-2027 '].map((day) => Date.parse(day + rest)))",
  "['0000-00-00', '12/45/2027', 'Jan 32, 2027'].map((text) => String(Date.parse(text)))",
  "Promise.all(['nnnnn', 'nntnn', 'nnrnn', 'rnrtn', 'tnjnr', 'jnn'].map((calls) => { const g = (async function* () { yield 1; })(), by = { n: () => g.next(), t: () => g.throw(2), r: () => g.return(3), j: () => g.return(Promise.reject(4)) }; return Promise.allSettled([...calls].map((call) => by[call]())); }))",
  "(() => { const h = 'x'.repeat(9000), flat = 'x'.repeat(18000); return [flat, flat + 'y', h + h, [flat], new String(flat), { toString: () => h + h }, null, 0].map((other) => [h + h == other, other != h + h]).join('|'); })()",
  "(() => { const all = [null, undefined, 0, 1, 0.5, 1n, 2n ** 70n, true, false, '', '1', [], Symbol.iterator]; return all.map((a) => all.map((b) => +(a == b)).join('')); })()",
  ...[
    "async (all) => { for await (const n of all); }",
    "async (all) => { for await (const n of all) throw 'in body'; }",
    "async (all) => { for await (const [n] of all); }",
    "async (all) => { for await (const n of all) break; }",
    "async (all) => { for await (const n of all) return n; }",
    "async (all) => { outer: for (const m of [1]) for await (const n of all) continue outer; }",
    "async (all) => { for await (const n of all) for await (const m of [n]) try { m(); } finally { await m; } }",
    "async (all) => { const g = (async function* () { for await (const n of all) yield n; })(); await g.next(); await g.throw('outside'); }",
    "async (all) => { const g = (async function* () { for await (const n of all) yield n; })(); await g.next(); await g.return(); }",
    "async (all) => { for await (const n of (async function* () { yield* all; })()) throw 'in body'; }",
  ].map((consumer) => closing(consumer)),
  // V8 deviates from the standard for the other sources.
  ...["", ", () => { throw 'in map'; }", ", () => Promise.reject('in map')"].map((map) =>
    closing(`(all) => Array.fromAsync(all${map})`, "[sources.slow, sources.plain, sources.finite]"),
  ),
  "Promise.all([Array.fromAsync({ length: 1, 0: Promise.resolve(1) }), Array.fromAsync('ab', async function (c, i) { return c + i + this.x; }, { x: 2 }), (class extends Array { x = 1; }).fromAsync([1]).then((a) => [a.x, a]), Array.fromAsync.length])",
  "Array.fromAsync([], null)",
  "Array.fromAsync.call(function () { return Object.defineProperty({}, 0, { configurable: true }); }, [1])",
  ...[
    "try { const job = id; keep(() => job); throw 1; } catch {}",
    "try { for (const job of [id]) { keep(() => job); throw 1; } } catch {}",
    "try { for await (const job of [id]) { keep(() => job); await Promise.reject(); } } catch {}",
    "try { switch (1) { case 1: class Job { static id = id; } keep(() => Job.id); throw 1; } } catch {}",
    "try { function job() {} job.id = id; keep(() => job.id); throw 1; } finally { continue; }",
    "try { throw id; } catch (job) { keep(() => job); throw 1; } finally { continue; }",
    "try { const job = id; keep(() => job); return; } finally { continue; }",
    "{ let job = id; keep(() => job); try { throw 1; } catch { job += 1; } finally { job += 2; } }",
    "for (let job = 0; job < 2; job++) { keep(() => job); continue; }",
  ].map(
    (body) =>
      `(async () => { const all = [], keep = (read) => all.push(read); for (const id of 'ab') ${body} return all.map((read) => read()); })()`,
  ),
  "[{ ...'abc' }, { 0: 1, 2: 2, ...'😀' }, { ...'', ...1, ...1n, ...true, ...null, ...undefined, ...Symbol() }, Object.keys({ ...('x'.repeat(9000) + 'y'.repeat(9000)) }).length]",
  "[Uint8Array, Int16Array, Float32Array].flatMap((To) => [Uint8Array, Uint16Array, Float64Array].flatMap((From) => [0, 1, 3].map((at) => { const { buffer } = Uint8Array.from({ length: 32 }, (_, i) => i + 1); new To(buffer).set(new From(buffer, 0, 3), at); return new Uint8Array(buffer).join(); })))",
  "(() => { const a = new BigInt64Array(2); a.set(new Uint8Array(a.buffer, 0, 1)); })()",
  "[513, 9000].flatMap((n) => ['x', '€'].map((c) => { const d = c.repeat(n), flat = ['q:', d].join(''), fill = Array.from({ length: 99 }, (_, i) => i); return [new Set([...fill, 'q:' + d]).has(flat), new Map([...fill, flat].map((k) => [k, 1])).get('q:' + d), new Set([...fill, flat, 'q:' + d]).size]; }))",
  "(() => { const alias = {}, counts = {}, normal = (x) => { x = x.trim(); return alias[x] ?? x; }; for (let i = 0; i < 3; i++) { const key = normal(' usr ') + ':a'; counts[key] = (counts[key] ?? 0) + 1; } return counts; })()",
  "['setDate', 'setUTCHours', 'setFullYear', 'setMilliseconds'].map((set) => [[NaN], [undefined], [Infinity], [1, NaN], [], [1]].map((values) => [1e12, NaN].map((ms) => { const d = new Date(ms); return [d[set](...values), +d].map(isNaN); })))",
  "[' ', '\\u202f', '\\xa0'].map((space) => Date.parse(`1/10/2027,${space}3:04:05${space}PM GMT`))",
  "(() => { const q = ['a', 'b'], kinds = (_, ...all) => all.map((one) => typeof one); return [`${q} ${q.shift()}`, `${{ toString: () => 1, valueOf: () => 2 }}${0.5}${1n}${null}`, kinds`${q}${0.5}`]; })()",
  "`${Symbol()}`",
  // Copying the text at each step would exceed the fuel of a turn.
  "(() => { let text = 'x'.repeat(4e6); for (let i = 0; i < 2e4; i++) text = `${text}${i}`; return text.length; })()",
  "[0.5, -0, 1n, null, true, 'x'.repeat(9000) + 'y'.repeat(9000)].map((key) => { const o = {}; o[key] = key + ''; const { [key]: one, ...rest } = o; return [one.length, rest, Object.keys(new (class { [key] = 1; })())[0].length]; })",
  ...[
    "try { throw null; } catch ({ a }) { yield 'caught'; }",
    "try { throw [{}]; } catch ([{ a = yield 'default' }]) { yield a; }",
    "try { throw [{}]; } catch ([{ a = yield 'default', b: [c] }]) {}",
  ].map(
    (start) =>
      `['next', 'return', 'throw'].map((call) => { const log = [], g = (function* () { for (const n of [1]) try { ${start} finally { log.push('inner'); } } catch (error) { log.push(error.name); } finally { log.push('outer'); } })(); return [g.next().done || g[call]({}), [...g], log]; })`,
  ),
  "(() => { const b = new ArrayBuffer(2, { maxByteLength: 9 }), a = new Uint8Array(b); b.resize(5); a.fill(97); return new TextDecoder().decode(a); })()",
  // In these, the unpatched engine uses memory that it has freed.
  "(() => { const m = new Map([[1, 0], [2, 0], [3, 0]]); m.set(1, m.keys()); m.get(1).next(); m.get(1).next(); m.delete(2); m.clear(); return [m.size, ...m.set(4, 5)]; })()",
  "Array.from({ length: 9 }, () => { const m = new WeakMap(), first = Symbol(); for (let key = first, i = 0; i < 9; i++) m.set(key, (key = Symbol())); return [first, m]; }).map((pair) => pair.pop().has(pair[0]))",
  "(() => { const r = new FinalizationRegistry(() => {}), token = {}; for (let target = token, i = 0; i < 9; i++) r.register(target, (target = {}), token); return [r.unregister(token), r.unregister(token)]; })()",
  ...["function*", "async function*"].map(
    (kind) =>
      `(() => { const reads = []; for (let i = 0; i < 9; i++) { const own = {}; own.generator = (${kind} (own, _ = reads.push(() => this)) {}).call({ i }, own); } for (let i = 0; i < 1e5; i++) { const garbage = { i }; garbage.own = garbage; } return reads.map((read) => read()); })()`,
  ),
  "(() => { const key = ('0'.repeat(1500) + '12').slice(0, -1); return [{ [key]: 1 }[key], parseFloat(Symbol(key).description)]; })()",
];
