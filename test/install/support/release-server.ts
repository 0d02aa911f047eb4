/**
 * A static web server for the folder of a release, on 127.0.0.1:8000. Below /cut it closes the connection in the middle of
 * an archive, and below /stalled it stops sending there.
 */
import { createReadStream, statSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";

createServer((request, response) => {
  const [, fault, path] = /^(?:\/(cut|stalled))?(.*)$/.exec(decodeURIComponent(request.url!))!;
  const file = join(process.argv[2]!, path!);
  const entry = statSync(file, { throwIfNoEntry: false });
  if (entry?.isFile() !== true) {
    response.writeHead(404).end();
    return;
  }
  response.writeHead(200, { "content-length": entry.size });
  if (fault === undefined || !file.endsWith(".tar.xz")) {
    createReadStream(file).pipe(response);
    return;
  }
  const start = createReadStream(file, { end: 100_000 });
  start.pipe(response, { end: false });
  if (fault === "cut") start.on("end", () => response.socket?.end());
}).listen(8000, "127.0.0.1");
