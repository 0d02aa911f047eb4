import { expect, test } from "vitest";
import { pythonEntry } from "../../../src/base/bundling/python-entry.ts";

const entryOf = (files: Record<string, string>, needsHandle?: boolean) =>
  pythonEntry(new Map(Object.entries(files)), needsHandle);

test.each([
  "app = FastAPI()",
  "app: FastAPI = make()",
  "from shop.web import app\r\n",
  "async def app(scope, receive, send): ...",
  "def on_socket_message(socket, message, ctx): ...",
])("finds an entry file in Python by %j", (text) => {
  expect(entryOf({ "shop.py": text, "prices.py": "apples = 1\n    app = 2" })).toBe("shop.py");
});

test("prefers a file with handle to one with an app, as earlier releases do", () => {
  expect(entryOf({ "main.py": "app = 1", "worker.py": "def handle(m, c): ..." })).toBe("worker.py");
});

test("ignores an app in Python beside an agent in another language", () => {
  expect(entryOf({ "server.py": "app = Flask()" }, true)).toBeUndefined();
});
