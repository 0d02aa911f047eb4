/** Returns the delay that a `Retry-After` header asks for, as seconds or as a date. 0 if it is missing or invalid. */
export function retryAfterMs(header: string | null | undefined): number {
  const text = header ?? "0";
  const waitMs = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now();
  return Math.max(0, waitMs || 0);
}
