import type { Close, Context, Message, OpeningSocket, Socket } from "caxton";
import page from "./page.html";

interface Note {
  readonly id: string;
  readonly text: string;
  /** Position, from 0 to 1. */
  readonly x: number;
  readonly y: number;
}

/** Kept with each socket. `note` is the note that the person edits. */
interface Person {
  readonly name: string;
  readonly note: string;
}

/** A message of a page. Anybody can send anything, so each value is checked. */
type Change = Readonly<Record<string, unknown>>;

const NOTES_MAX = 100;
const TEXT_LENGTH_MAX = 280;
const NAME_LENGTH_MAX = 40;

// Each board is an actor with its own variables. They survive crashes, and new versions of this file.
const notes = new Map<string, Note>();

export default {
  fetch: () => new Response(page, { headers: { "content-type": "text/html; charset=utf-8" } }),
};

export function onOpen(socket: OpeningSocket<Person>, ctx: Context): void {
  const name = new URL(socket.request.url).searchParams.get("name");
  socket.setData(personOf(socket, { name }));
  socket.send({ type: "board", you: socket.id, notes: [...notes.values()] });
  announcePeople(ctx);
}

export function onClose(_socket: Socket, _close: Close, ctx: Context): void {
  announcePeople(ctx);
}

export function onSocketMessage(socket: Socket<Person>, message: Message, ctx: Context): void {
  const change = changeOf(message);
  if (change["type"] === "person") {
    socket.setData(personOf(socket, change));
    announcePeople(ctx);
    return;
  }
  const id = textOf(change["id"], NAME_LENGTH_MAX) ?? "";
  const reason = apply(id, change);
  if (reason !== undefined) socket.send({ type: "refused", id, reason });
  // The sender gets its own change too, so all pages see all changes in the same order.
  else ctx.sockets.broadcast({ type: "note", id, note: notes.get(id) ?? null, by: socket.id });
}

/** Changes a note. Returns the reason if it can't. */
function apply(id: string, { type, text, x, y }: Change): string | undefined {
  if (id === "" || (type !== "add" && type !== "edit" && type !== "delete")) {
    return "A change needs an id, and the type add, edit or delete.";
  }
  const old = notes.get(id);
  if (old === undefined && type !== "add") return "This note was deleted.";
  if (old === undefined && notes.size >= NOTES_MAX)
    return `A board has at most ${NOTES_MAX} notes.`;
  if (type === "delete") notes.delete(id);
  else {
    notes.set(id, {
      id,
      text: textOf(text, TEXT_LENGTH_MAX) ?? old?.text ?? "",
      x: shareOf(x) ?? old?.x ?? 0,
      y: shareOf(y) ?? old?.y ?? 0,
    });
  }
  return undefined;
}

function announcePeople(ctx: Context): void {
  const people = ctx.sockets.list<Person>().map(({ id, data }) => ({ id, ...data }));
  ctx.sockets.broadcast({ type: "people", people });
}

function personOf(socket: Socket, { name, note }: Change): Person {
  return {
    name: socket.user ?? (textOf(name, NAME_LENGTH_MAX)?.trim() || "Guest"),
    note: textOf(note, NAME_LENGTH_MAX) ?? "",
  };
}

function changeOf(message: Message): Change {
  try {
    return { ...message.json<Change>() };
  } catch {
    return {};
  }
}

function textOf(value: unknown, lengthMax: number): string | undefined {
  return typeof value === "string" ? Array.from(value).slice(0, lengthMax).join("") : undefined;
}

function shareOf(value: unknown): number | undefined {
  return typeof value === "number" ? Math.min(Math.max(value, 0), 1) : undefined;
}
