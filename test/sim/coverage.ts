/** Counts how often each fault and branch is reached. With enough seeds, each branch must be reached. */
export const EXPECTED = [
  "append acked",
  "append ack lost",
  "append unknown, not written",
  "append unknown, written later",
  "append refused though it fitted",
  "append refused with a stale sequence",
  "append refused after it was written",
  "replaced node stopped PARTITION_FENCED",
  "epoch frame misplaced",
  "epoch frame void",
  "recovery of a partition repeated",
  "append resent",
  "leader lost",
  "unacknowledged frames lost with the leader",
  "append without a leader",
  "read waits for a leader",
  "storage away for long",
  "service resumed with a leader",
  "acknowledged tail lost",
  "acknowledged message lost with the tail",
  "acknowledged message kept though a tail was lost",
  "lost tail noticed",
  "log trimmed by a former owner",
  "log trimmed while it is read",
  "checkpoint deleted while it is read",
  "process killed",
  "power lost",
  "end of the stream of sends lost",
  "place in the stream of sends taken back",
  "unsynced frames lost",
  "worker killed",
  "worker killed while it recovers",
  "worker killed while another one recovers",
  "clean restart",
  "cluster started",
  "node elected",
  "leader replaced",
  "node paused",
  "node drained",
  "network cut in both directions",
  "network cut in one direction",
  "record ack lost",
  "call forwarded",
  "partition given to another node",
  "partition released",
  "opened with unknown clocks",
  "partition followed",
  "partition followed from scratch again",
  "partition taken over",
  "message between nodes lost",
  "message between nodes repeated",
  "node cut off",
  "clock set back",
  "clock set forward",
  "storage stalled",
  "process crashed by a message",
  "client send accepted",
  "client ask replied",
  "client ask failed",
  "client told duplicate",
  "client request lost",
  "client gave up waiting",
  "client refused MAILBOX_FULL",
  "client refused QUOTA_EXHAUSTED",
  "client refused DEDUP_WINDOW_FULL",
  "client refused MESSAGE_ID_REUSED",
  "client refused AGENT_NOT_FOUND",
  "client refused MESSAGE_TOO_LARGE",
  "client refused STORAGE_UNAVAILABLE",
  "stream begun",
  "stream given up on",
  "streamed message accepted",
  "streamed message settled",
  "streamed message refused",
  "streamed message waits",
  "turn committed",
  "turn left open",
  "turn continued a handler",
  "handlers ended by their actor",
  "turn failed AGENT_TRAPPED",
  "turn failed AGENT_FAILED",
  "turn failed FUEL_EXHAUSTED",
  "turn failed EFFECTS_TOO_LARGE",
  "turn failed STATE_TOO_LARGE",
  "turn failed OVERLOADED",
  "turn failed ASK_CHAIN_TOO_LONG",
  "turn skipped",
  "long turn applied",
  "batch cut short",
  "turn rolled back by image",
  "turn rolled back by replay",
  "turn replayed",
  "actor passivated",
  "actor restored from an image",
  "message moved",
  "checkpoint named",
  "recovery from a checkpoint",
  "log trimmed",
  "blob deleted",
  "actor went over to another version",
  "actor could not go over to another version",
  "exported state written in parts",
  "upgrade rehearsed",
  "actor kept its version after a failed upgrade",
  "actor pinned",
  "actor restored to before its upgrade",
  "step of a rollout",
  "replay diverged",
  "dead letter AGENT_TRAPPED",
  "dead letter MAILBOX_FULL",
  "dead letter AGENT_NOT_FOUND",
  "dead letter REENTRANT_ASK",
  "dead letter CALLER_NOT_ALLOWED",
  "dead letter PROCESS_CRASH",
  "dead letter evicted",
  "relay accepted",
  "relay refetched",
  "late answer discarded",
  "failure sent to an asker",
  "ask timed out",
  "HTTP request made",
  "HTTP request shortened in the log",
  "HTTP request completed by a replay",
  "HTTP response accepted",
  "outcome of an HTTP request unknown",
  "HTTP response piped to a client",
  "rest of an HTTP response lost",
  "timer fired",
  "schedule run",
  "schedule run requested again",
  "intent written",
  "message of an ephemeral actor accepted",
  "frame of an epoch",
  "agent suspended",
  "agent suspended for its crashes",
  "agent resumed",
  "agent deployed anew",
  "agent removed",
  "actor held",
  "actor released",
  "actor reset",
  "dead letter retried",
  "dead letter dropped",
  "state compared live",
  "state compared in recovery",
] as const;

export type Branch = (typeof EXPECTED)[number];

export class Coverage {
  readonly counts = new Map<string, number>();

  hit(branch: Branch, times = 1): void {
    this.counts.set(branch, (this.counts.get(branch) ?? 0) + times);
  }

  /** Counts a branch whose name contains an error code. It need not be in EXPECTED. */
  hitNamed(branch: string): void {
    this.counts.set(branch, (this.counts.get(branch) ?? 0) + 1);
  }

  add(other: Coverage): void {
    for (const [branch, count] of other.counts) {
      this.counts.set(branch, (this.counts.get(branch) ?? 0) + count);
    }
  }

  missing(): string[] {
    return EXPECTED.filter((branch) => !this.counts.has(branch));
  }

  table(): string {
    const names = new Set<string>([...EXPECTED, ...this.counts.keys()]);
    const width = Math.max(...[...names].map((name) => name.length));
    return [...names]
      .map((name) => `${name.padEnd(width)}  ${String(this.counts.get(name) ?? 0).padStart(9)}`)
      .join("\n");
  }
}
