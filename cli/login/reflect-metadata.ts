/** Adds the three functions of the proposal for metadata without which @peculiar/x509 does not load. */
export function provideMetadata(): void {
  const stored = new WeakMap<object, Map<unknown, unknown>>();
  const getMetadata = (key: unknown, target: object): unknown => stored.get(target)?.get(key);
  const defineMetadata = (key: unknown, value: unknown, target: object): void => {
    stored.set(target, (stored.get(target) ?? new Map<unknown, unknown>()).set(key, value));
  };
  Object.assign(Reflect, { getMetadata, getOwnMetadata: getMetadata, defineMetadata });
}
