/** What a view shows while it has no data: because it loads, has failed, is refused, or is empty. */
import type { ComponentChildren, VNode } from "preact";
import type { Permission } from "../../src/base/access/permissions.ts";
import type { ApiError } from "../api/http.ts";
import { isAllowed, type Load, useLoad } from "../api/load.ts";
import { Command } from "./command.tsx";
import { commandText } from "./format.ts";

export function Failure({ error }: { readonly error: ApiError | undefined }): VNode | null {
  if (error === undefined) return null;
  return (
    <div class="notice bad" role="alert">
      <p class="lines">{error.message}</p>
      <p class="quiet">
        {error.hint} <code>{error.code}</code>
      </p>
    </div>
  );
}

export function Empty({ children }: { readonly children: ComponentChildren }): VNode {
  return <div class="empty">{children}</div>;
}

interface LoadedProps<T> {
  readonly load: Load<T>;
  readonly what?: string;
  readonly children: (data: T) => ComponentChildren;
}

export function Loaded<T>({ load, what = "Loading", children }: LoadedProps<T>): VNode {
  const { data, error, isStale } = load;
  if (data !== undefined) {
    return (
      <div class="loaded" aria-busy={isStale}>
        {error?.code !== "DISCONNECTED" && <Failure error={error} />}
        {children(data)}
      </div>
    );
  }
  if (error !== undefined && !isStale) return <Failure error={error} />;
  return (
    <p class="empty loading" role="status" aria-busy="true">
      {what}…
    </p>
  );
}

export interface Need {
  readonly permission: Permission;
  readonly resource: string;
}

export function Refused({ permission, resource }: Need): VNode {
  return (
    <div class="notice">
      <p>
        This needs the permission <code>{permission}</code> for{" "}
        {resource === "*" ? "the whole server" : <code>{resource}</code>}. Ask an administrator for
        a role that has it:
      </p>
      <Command text={commandText("auth role list")} />
    </div>
  );
}

type GuardedProps = Need & { readonly children: ComponentChildren };

/** Shows its children only to users with the permission. So others make no requests that would be refused and audited. */
export function Guarded(props: GuardedProps): VNode {
  const { permission, resource } = props;
  const allowed = useLoad([permission, resource], () => isAllowed(permission, resource));
  return <GuardedBy allowed={allowed} {...props} />;
}

/** Like `Guarded`, for a page that has asked for the permission already. */
export function GuardedBy({
  allowed,
  children,
  ...need
}: GuardedProps & { readonly allowed: Load<boolean> }): VNode {
  return (
    <Loaded load={{ ...allowed, isStale: false }}>
      {(may) => (may ? children : <Refused {...need} />)}
    </Loaded>
  );
}
