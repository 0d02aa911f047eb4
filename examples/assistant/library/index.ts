/** Keeps documents in memory and finds the passages that fit a question. */
import type { Message } from "caxton";

type Request = { readonly search: string } | { readonly page: string; readonly text: string };

/** A heading with some of the paragraphs below it. */
interface Passage {
  readonly page: string;
  readonly heading: string;
  readonly text: string;
}

const FOUND_MAX = 3;
/** Length at which a passage ends after its current paragraph. */
const PASSAGE_LENGTH = 600;
/** Words of most questions, which say nothing about the answer. */
const QUESTION_WORDS = /\b(how|what|when|where|which|who|why|can|does|happens?|the|and)\b/gi;

const pages = new Map<string, Passage[]>();

export function onMessage(message: Message): string {
  const request = message.json<Request>();
  if ("search" in request) return search(request.search);
  pages.set(request.page, passagesOf(request.page, request.text));
  return "";
}

function passagesOf(page: string, markdown: string): Passage[] {
  const passages: Passage[] = [];
  let heading = "";
  let text = "";
  const end = (): void => {
    if (text !== "") passages.push({ page, heading, text: text.trim() });
    text = "";
  };
  for (const paragraph of markdown.split("\n\n")) {
    const isInCode = text.split("```").length % 2 === 0;
    const isHeading = !isInCode && paragraph.startsWith("#");
    if (isHeading || (!isInCode && text.length > PASSAGE_LENGTH && !text.endsWith(":"))) end();
    if (isHeading) heading = paragraph;
    // Tables are padded with spaces and dashes.
    else
      text += `\n\n${paragraph.startsWith("|") ? paragraph.replace(/([ -])\1+/g, "$1") : paragraph}`;
  }
  end();
  return passages;
}

function search(question: string): string {
  const passages = [...pages.values()].flat();
  const texts = passages.map(({ heading, text }) => `${heading} ${text}`.toLowerCase());
  const scores = passages.map(() => 0);
  for (const word of wordsOf(question)) {
    const found = texts.flatMap((text, i) => (text.includes(word) ? [i] : []));
    // Rare words say more about a passage than common ones, and words of a heading more than others.
    const weight = Math.log(passages.length / found.length);
    for (const i of found) {
      const { page, heading } = passages[i]!;
      scores[i]! += `${page} ${heading}`.toLowerCase().includes(word) ? 3 * weight : weight;
    }
  }
  return passages
    .map((passage, i) => ({ ...passage, score: scores[i]! / bulkOf(passage) }))
    .filter(({ score }) => score > 0)
    .sort((a, b) => b.score - a.score)
    .slice(0, FOUND_MAX)
    .map(({ page, heading, text }) => `${page}\n${heading}\n\n${text}`)
    .join("\n\n---\n\n");
}

/** A long table has many words by chance. */
function bulkOf({ text }: Passage): number {
  return Math.log2(Math.max(PASSAGE_LENGTH, text.length));
}

function wordsOf(question: string): Set<string> {
  return new Set(
    question
      .toLowerCase()
      .replace(QUESTION_WORDS, " ")
      .match(/[a-z0-9-]{3,}/g),
  );
}
