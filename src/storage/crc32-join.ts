/**
 * Computes the CRC-32 of two joined pieces from the CRCs of the pieces, without reading their bytes. A CRC is the remainder
 * of a polynomial division, so appending n bytes multiplies the CRC of the first piece by x^(8n).
 *
 * A polynomial is a number of 32 bits, whose highest bit is the coefficient of x^0 (RFC 1952, section 8).
 */
const DIVISOR = 0xedb88320;
const X_TO_THE_8 = 0x00800000;

/** x^8, x^16, x^32 and so on: the factor for each bit of a length in bytes. */
const FACTORS = [X_TO_THE_8];
while (FACTORS.length < 32) FACTORS.push(multiply(FACTORS.at(-1)!, FACTORS.at(-1)!));

export function joinCrc32(firstCrc: number, secondCrc: number, secondBytes: number): number {
  let crc = firstCrc;
  for (let bit = 0, rest = secondBytes; rest !== 0; bit++, rest >>>= 1) {
    if ((rest & 1) !== 0) crc = multiply(crc, FACTORS[bit]!);
  }
  return (crc ^ secondCrc) >>> 0;
}

function multiply(a: number, b: number): number {
  let product = 0;
  for (let rest = a, term = b; rest !== 0; rest <<= 1) {
    if (rest >>> 31 !== 0) product ^= term;
    term = (term >>> 1) ^ (-(term & 1) & DIVISOR);
  }
  return product;
}
