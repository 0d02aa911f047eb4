/** Counts running jobs by their owners, so that one team can't take all of a node-wide limit. */
export class JobShares {
  readonly #owners: string[] = [];

  get size(): number {
    return this.#owners.length;
  }

  /** An owner below its equal share of `jobsMax` gets a job even if others have taken all, up to twice the limit in total. */
  admits(owner: string, jobsMax: number): boolean {
    if (this.size < jobsMax) return true;
    const share = jobsMax / new Set([...this.#owners, owner]).size;
    return this.countOf(owner) < share && this.size < 2 * jobsMax;
  }

  countOf(owner: string): number {
    return this.#owners.filter((each) => each === owner).length;
  }

  add(owner: string): void {
    this.#owners.push(owner);
  }

  remove(owner: string): void {
    this.#owners.splice(this.#owners.indexOf(owner), 1);
  }
}
