/** Returns true for the files that macOS adds to folders by itself: the Finder's settings, and extended attributes. */
export function isFinderFile(name: string): boolean {
  return name === ".DS_Store" || name.startsWith("._");
}
