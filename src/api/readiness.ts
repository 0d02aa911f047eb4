/** Tells whether the node accepts work. While the node is running, the kernel decides this by asking every partition. */
import type { NodeKernel } from "../actors/contract/index.ts";
import { ensureError } from "../base/errors.ts";

export interface Readiness {
  readonly ready: boolean;
  /** Reasons why the node is not ready. Empty if it is ready. */
  readonly reasons: readonly string[];
}

export class ReadinessProbe {
  #kernel: NodeKernel | undefined;
  #phase = "starting";

  serving(kernel: NodeKernel): void {
    this.#kernel = kernel;
  }

  stopping(): void {
    this.#kernel = undefined;
    this.#phase = "stopping";
  }

  /** The kernel of the node. Undefined while the node is starting or stopping. */
  get kernel(): NodeKernel | undefined {
    return this.#kernel;
  }

  async read(): Promise<Readiness> {
    if (this.#kernel === undefined) {
      return { ready: false, reasons: [`the node is ${this.#phase}`] };
    }
    try {
      const { ready, notReady } = await this.#kernel.node.status();
      return { ready, reasons: notReady.map(({ reason }) => reason) };
    } catch (error) {
      return { ready: false, reasons: [ensureError(error).message] };
    }
  }
}
