const LOOPBACK = /^(localhost|127(\.\d+){3}|\[::1\])$/;

/** Returns true if no other machine can read or change what is sent to a URL: it has HTTPS, or is on loopback. */
export function isSafeUrl(text: string): boolean {
  const protocol = URL.parse(text)?.protocol;
  return protocol === "https:" || (protocol === "http:" && isLoopbackUrl(text));
}

export function isLoopbackUrl(text: string): boolean {
  return LOOPBACK.test(URL.parse(text)?.hostname ?? "");
}
