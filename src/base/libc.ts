/** Opens functions of the C library with `node:ffi`, for which Node.js has no types yet. */

type Signatures = Readonly<Record<string, { arguments: readonly string[]; return: string }>>;

interface Ffi {
  dlopen(library: null, signatures: Signatures): { functions: unknown };
  getRawPointer(buffer: ArrayBufferLike): bigint;
}

export function ffi(): Ffi {
  return process.getBuiltinModule("node:ffi") as unknown as Ffi;
}

/** Returns the functions by name. Throws if the system lacks one of them. */
export function openLibc(signatures: Signatures): unknown {
  return ffi().dlopen(null, signatures).functions;
}
