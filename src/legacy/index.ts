/**
 * Migrates the data of the first release when a node starts on it. Its copy of that release's rules must never change.
 *
 * May use actors and storage.
 */
export { migrateOldData } from "./migrate.ts";
