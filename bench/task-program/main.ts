/** Serves a queue whose tasks double a number. Arguments: the endpoint, the queue and the slots. */
import { connect } from "../../sdk/client-ts/index.ts";

const [endpoint, queue, slots] = process.argv.slice(2) as [string, string, string];
const server = connect({ endpoint }).serve(
  queue,
  (task) => ({ n: 2 * task.json<{ n: number }>().n }),
  {
    slots: Number(slots),
  },
);
await server.ready;
process.stdout.write("ready\n");
