/** Transactions in PostgreSQL or SQLite. Statements have the parameters $1, $2 and so on. */
import { DatabaseSync } from "node:sqlite";
import pg from "pg";

/** Resolves with the rows that the statement returns. */
export type Query = (sql: string, ...values: (string | number)[]) => Promise<unknown[]>;

/** `place` is the URL of a PostgreSQL database, or the path of an SQLite file. Commits unless `work` rejects. */
export async function inTransaction<T>(
  place: string,
  work: (query: Query) => Promise<T>,
): Promise<T> {
  const { query, close } = /^postgres(ql)?:/.test(place) ? await postgres(place) : sqlite(place);
  try {
    await query("BEGIN");
    const result = await work(query);
    await query("COMMIT");
    return result;
  } finally {
    // Rolls back what is not committed.
    await close();
  }
}

interface Connection {
  readonly query: Query;
  readonly close: () => Promise<void>;
}

async function postgres(url: string): Promise<Connection> {
  // A lost connection also rejects the next query.
  const client = new pg.Client(url).on("error", () => undefined);
  await client.connect();
  return {
    query: async (sql, ...values) => (await client.query<object>(sql, values)).rows,
    close: () => client.end(),
  };
}

function sqlite(file: string): Connection {
  const database = new DatabaseSync(file);
  return {
    query: (sql, ...values) =>
      Promise.try(() => database.prepare(sql.replaceAll("$", "?")).all(...values)),
    close: () => Promise.try(() => database.close()),
  };
}
