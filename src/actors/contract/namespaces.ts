/** The kernel's operations on namespaces. */
import type { DeclaredNamespace } from "../agent/namespace.ts";

export interface NamespaceInfo {
  readonly name: string;
  /** Undefined if the namespace only exists because it has agents. It is open then. */
  readonly declared: DeclaredNamespace | undefined;
  readonly agents: number;
}

export interface NamespaceRequest {
  /** Text of the manifest, in YAML or JSON. */
  readonly manifest: string;
  readonly isDryRun?: boolean | undefined;
  /** True to reject with NAMESPACE_EXISTS if the namespace is declared with another manifest. */
  readonly mustBeNew?: boolean | undefined;
}

export interface NamespaceChange {
  readonly namespace: NamespaceInfo;
  readonly changed: boolean;
  /** The manifest as YAML. Empty if the namespace was not declared. */
  readonly before: string;
  readonly after: string;
}

export interface NamespaceOperations {
  /** Returns undefined if the namespace is not declared. Changes of other nodes show within a second. */
  find(name: string): DeclaredNamespace | undefined;
  /** Returns the declared namespaces that `find` knows. */
  declared(): DeclaredNamespace[];
  /** Calls the listener after each change that `find` shows. Returns the function that ends the calls. */
  watch(listener: () => void): () => void;
  /** Returns the declared namespaces and those that have agents, by name. */
  list(): Promise<NamespaceInfo[]>;
  get(name: string): Promise<NamespaceInfo>;
  /** Declares or changes a namespace. Resolves when all partitions enforce it. */
  set(request: NamespaceRequest): Promise<NamespaceChange>;
  /** Removes the declaration, which opens the namespace. Rejects while it has agents, unless `isForced`. */
  remove(name: string, isForced: boolean): Promise<void>;
}
