/** The task of the queue `archive`. It may run more than once, and writes its rows once. */
import type { Task } from "../../sdk/client-ts/index.ts";
import { inTransaction } from "./database.ts";

export interface Finding {
  readonly document: string;
  readonly worker: string;
  readonly cents: number;
  readonly text: string;
}

export async function createTables(database: string): Promise<void> {
  await inTransaction(database, async (query) => {
    await query("CREATE TABLE IF NOT EXISTS research_receipts (key text PRIMARY KEY)");
    await query(`CREATE TABLE IF NOT EXISTS research_findings
      (study text, question text, document text, worker text, cents integer, finding text)`);
  });
}

export async function archive(database: string, task: Task): Promise<void> {
  const { question, findings } = task.json<{ question: string; findings: Finding[] }>();
  await inTransaction(database, async (query) => {
    // The receipt commits with the rows or not at all. If an earlier attempt is still in its transaction, this one waits, or in SQLite fails.
    const receipt =
      "INSERT INTO research_receipts VALUES ($1) ON CONFLICT DO NOTHING RETURNING key";
    if ((await query(receipt, task.idempotencyKey)).length === 0) return;
    const row = "INSERT INTO research_findings VALUES ($1, $2, $3, $4, $5, $6)";
    for (const { document, worker, cents, text } of findings)
      await query(row, task.sender, question, document, worker, cents, text);
  });
}
