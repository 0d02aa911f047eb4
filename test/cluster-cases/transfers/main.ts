/** A program that makes transfers in PostgreSQL, each once through a receipt. Arguments: the database, and the endpoints of the nodes. */
import pg from "pg";
import { connect } from "../../../sdk/client-ts/index.ts";

const [connectionString, ...endpoint] = process.argv.slice(2);
const pool = new pg.Pool({ connectionString, max: 8 });
// The database is killed, also while connections are idle.
pool.on("error", () => undefined);
pool.on("connect", (db) => db.on("error", () => undefined));

connect({ endpoint }).serve(
  "default/transfers",
  async (task) => {
    const { id, from, to } = task.json<Record<"id" | "from" | "to", number>>();
    const db = await pool.connect();
    let isBroken = true;
    try {
      await db.query("BEGIN");
      const receipt = "INSERT INTO receipts VALUES ($1) ON CONFLICT DO NOTHING";
      if ((await db.query(receipt, [task.idempotencyKey])).rowCount === 1)
        await db.query("INSERT INTO entries VALUES ($1, $2, -1), ($1, $3, 1)", [id, from, to]);
      await db.query("COMMIT");
      isBroken = false;
      // A kill rarely comes between the commit and the report, where only the receipt prevents a second transfer.
      if (task.attempt === 1 && id % 100 === 0) throw new Error("failed after the commit");
      return id;
    } finally {
      db.release(isBroken);
    }
  },
  { slots: 32, onWarning: () => undefined },
);
