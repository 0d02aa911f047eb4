/**
 * Migrates the first release's data when a node starts on it. This copy of that release's rules must never change.
 *
 * May use actors and storage.
 */
export { migrateOldData } from "./migrate.ts";
