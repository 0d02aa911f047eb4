/** The small parts that pages are made of. */
import type { ComponentChildren, VNode } from "preact";
import { useEffect } from "preact/hooks";
import { serverNowMs } from "../api/http.ts";
import { durationText, NOTHING } from "./format.ts";
import { actorHref, href, hrefWith, replaceView, route } from "./route.ts";

const TONES: Readonly<Record<string, RegExp>> = {
  good: /^(running|ready|served|current|promoted|OK|significant|handled)$/,
  busy: /^(open|canary|recovering|leader|waits|rolling out)$/,
  warn: /^(paused|backoff|suspended|draining|aborted|moving|UNKNOWN|warn)$/,
  bad: /^(quarantined|rolled-back|unreachable|unserved|not ready|failed|dead-letter(ed)?|error|[A-Z_]+)$/,
};

export function Badge({ text }: { readonly text: string }): VNode {
  const tone = Object.keys(TONES).find((each) => TONES[each]!.test(text)) ?? "";
  return <span class={`badge ${tone}`}>{text.replaceAll("-", " ")}</span>;
}

interface HeadProps {
  readonly title: string;
  readonly above?: ComponentChildren;
  readonly status?: ComponentChildren;
  readonly children?: ComponentChildren;
}

export function PageHead({ title, above, status, children }: HeadProps): VNode {
  useEffect(() => {
    document.title = `${title} · Caxton`;
  }, [title]);
  return (
    <div class="head">
      <div>
        {above && <p class="quiet">{above}</p>}
        <div class="row">
          <h1>{title}</h1>
          {status}
        </div>
      </div>
      <div class="row">{children}</div>
    </div>
  );
}

interface CardProps {
  readonly title: string;
  readonly tools?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Card({ title, tools, children }: CardProps): VNode {
  return (
    <section class="card" aria-label={title}>
      <div class="head">
        <h2>{title}</h2>
        <div class="row">{tools}</div>
      </div>
      {children}
    </section>
  );
}

interface TabsProps {
  readonly base: readonly string[];
  /** Titles by the part of the path after `base`. */
  readonly titles: Readonly<Record<string, string>>;
}

export function Tabs({ base, titles }: TabsProps): VNode {
  const current = route.value.path[base.length] ?? "";
  return (
    <nav class="tabs" aria-label="Parts of this page">
      {Object.entries(titles).map(([part, title]) => (
        <a
          href={href(part === "" ? base : [...base, part])}
          aria-current={part === current && "page"}
        >
          {title}
        </a>
      ))}
    </nav>
  );
}

export function Facts({
  facts,
}: {
  readonly facts: Readonly<Record<string, ComponentChildren>>;
}): VNode {
  return (
    <dl class="facts">
      {Object.entries(facts).map(([name, value]) => (
        <div>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Shows a time from now, or with `isExact` by the clock. 0 is no time. */
export function Time({
  ms,
  isExact = false,
}: {
  readonly ms: number;
  readonly isExact?: boolean;
}): VNode {
  if (ms === 0) return <>{NOTHING}</>;
  const [date, agoMs] = [new Date(ms), serverNowMs() - ms];
  // A timer may be due beyond the range of dates.
  if (Number.isNaN(date.getTime())) return <>never</>;
  const span = durationText(Math.max(1, Math.round(Math.abs(agoMs) / 1000)) * 1000);
  const isToday = date.toDateString() === new Date().toDateString();
  const exact = isToday ? date.toLocaleTimeString("en-GB") : date.toLocaleString("sv-SE");
  return (
    <time dateTime={date.toISOString()} title={date.toISOString()}>
      {isExact ? exact : agoMs >= 0 ? `${span} ago` : `in ${span}`}
    </time>
  );
}

/** Links to an actor. Clients and the node's own addresses have no page. */
export function Party({ address = "" }: { readonly address: string | undefined }): VNode {
  const isActor = /^[a-z0-9-]+\/[a-z0-9-]+\/./s.test(address) && !address.startsWith("caxton/");
  return isActor ? (
    <a class="name" href={actorHref(address)}>
      {address}
    </a>
  ) : (
    <span class="name">{address}</span>
  );
}

export function TraceLink({ id }: { readonly id: string | undefined }): VNode | null {
  return id ? (
    <a class="name mono" href={href(["traces", id])}>
      {id}
    </a>
  ) : null;
}

interface FilterProps {
  readonly label: string;
  /** The parameter of the URL. */
  readonly name: string;
  readonly choices?: readonly string[];
}

export function Filter({ label, name, choices }: FilterProps): VNode {
  const value = route.value.query[name] ?? "";
  const change = ({
    currentTarget,
  }: {
    readonly currentTarget: { readonly value: string };
  }): void => replaceView(hrefWith({ [name]: currentTarget.value, page: undefined }));
  if (choices === undefined)
    return (
      <input type="text" aria-label={label} placeholder={label} value={value} onInput={change} />
    );
  return (
    <select aria-label={label} value={value} onChange={change}>
      <option value="">{label}: all</option>
      {choices.map((choice) => (
        <option>{choice}</option>
      ))}
    </select>
  );
}

export function Toggle({ label, name }: Omit<FilterProps, "choices">): VNode {
  const isOn = route.value.query[name] !== undefined;
  const change = (): void =>
    replaceView(hrefWith({ [name]: isOn ? undefined : 1, page: undefined, until: undefined }));
  return (
    <label class="row">
      <input type="checkbox" checked={isOn} onChange={change} /> {label}
    </label>
  );
}
