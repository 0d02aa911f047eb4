export const NAME_LENGTH_MAX = 256;

/** Returns true if a name from a token or a certificate can stand in grants, logs and messages. */
export function isLoginName(name: string): boolean {
  return name !== "" && name.length <= NAME_LENGTH_MAX && !/[\p{Cc}\p{Cs}]/u.test(name);
}
