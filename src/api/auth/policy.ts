/** The grants and the roles of one's own. All nodes of a storage share them. */
import {
  ADMIN,
  BUILT_IN_ROLES,
  EVERYTHING,
  type Permission,
} from "../../base/access/permissions.ts";
import { canonicalSubject } from "../../base/access/subject.ts";
import type { LiveConfig } from "../../base/config/live-config.ts";
import { itemsOf } from "../../base/config/setting-types.ts";
import { SharedList, type Storage } from "../../storage/index.ts";
import type { Grant } from "./rights.ts";

export interface StoredGrant extends Grant {
  readonly createdAtMs: number;
  /** Names the file that declares the grant. Only clients interpret it. */
  readonly origin: string;
  /** True if a node with issuers or a client authority has made the grant. */
  readonly isForLogins?: boolean | undefined;
}

export interface StoredRole {
  readonly name: string;
  readonly permissions: readonly Permission[];
}

export function grantId({ subject, role, scope }: Grant): string {
  return `${subject}\n${role}\n${scope}`;
}

export function adminGrant(subject: string): Grant {
  return { subject, role: ADMIN, scope: EVERYTHING };
}

export class Policy {
  readonly grants: SharedList<StoredGrant>;
  readonly roles: SharedList<StoredRole>;
  readonly #config: LiveConfig;
  #configChanges = 0;

  constructor(records: Storage["records"], config: LiveConfig) {
    this.grants = new SharedList<StoredGrant>({ records, key: "auth/grants", idOf: grantId });
    this.roles = new SharedList({ records, key: "auth/roles", idOf: ({ name }) => name });
    this.#config = config;
    config.onChange(() => this.#configChanges++);
  }

  /** Rises with each change. */
  get version(): number {
    return this.grants.revision + this.roles.revision + this.#configChanges;
  }

  /** The grants of the setting auth.admins. */
  get configured(): Grant[] {
    const subjects = itemsOf(this.#config.current.auth.admins);
    return subjects.map((subject) => adminGrant(canonicalSubject(subject)!));
  }

  /** True if the data belongs to a server with logins, whatever the settings of this node say. */
  get expectsLogins(): boolean {
    return !this.grants.isEmpty && this.grants.all.some(({ isForLogins }) => isForLogins === true);
  }

  /** Reads the changes of other nodes. */
  async refresh(): Promise<void> {
    await Promise.all([this.grants.refresh(), this.roles.refresh()]);
  }

  grantsTo(subjects: readonly string[]): Grant[] {
    const wanted = new Set(subjects);
    return [...this.configured, ...this.grants.all].filter(({ subject }) => wanted.has(subject));
  }

  /** Returns undefined if there is no such role. */
  readonly permissionsOf = (role: string): readonly Permission[] | undefined =>
    this.roles.find(role)?.permissions ?? BUILT_IN_ROLES.get(role);
}
