/** An archive: the timelines of one server in a folder or a bucket. */
import { CaxtonError } from "../../base/errors.ts";
import { readArchiveKeys } from "./archive-keys.ts";
import { ArchiveObjects } from "./archive-objects.ts";
import { ArchiveReader } from "./archive-reader.ts";
import { type ArchiveLocation, openBucket } from "./bucket.ts";
import { type Timeline, TIMELINES_FOLDER } from "./layout.ts";
import { mapAhead } from "./read-ahead.ts";
import { TimelineIndex } from "./timeline-index.ts";

/** Makes no request yet. Pass `{ ...config.backup, url }`. */
export async function openArchive(location: ArchiveLocation): Promise<Archive> {
  const keys = await readArchiveKeys(location.keyFile);
  return new Archive(location.url, new ArchiveObjects(await openBucket(location), keys));
}

export class Archive {
  readonly url: string;
  readonly objects: ArchiveObjects;

  constructor(url: string, objects: ArchiveObjects) {
    [this.url, this.objects] = [url, objects];
  }

  /** Returns the timelines, oldest first. Rejects with ARCHIVE_NOT_FOUND if there is none. */
  async timelines(): Promise<Timeline[]> {
    const { bucket, unencrypted } = this.objects;
    const found = await mapAhead(await bucket.list(TIMELINES_FOLDER), (id) =>
      unencrypted.find<Timeline>(`${TIMELINES_FOLDER}/${id}`),
    );
    const timelines = found.flatMap((object) => object?.head ?? []);
    if (timelines.length > 0) return timelines.toSorted((a, b) => a.createdAtMs - b.createdAtMs);
    throw new CaxtonError("ARCHIVE_NOT_FOUND", `${this.url} has no archive.`);
  }

  reader(timeline: Timeline): ArchiveReader {
    return new ArchiveReader(new TimelineIndex(this.objects, timeline));
  }

  /** Returns the error of a damaged object after the end of a timeline's span. */
  endDamage(timeline: Timeline): Promise<CaxtonError | undefined> {
    return new TimelineIndex(this.objects, timeline).endDamage();
  }

  close(): void {
    this.objects.bucket.close();
  }
}
