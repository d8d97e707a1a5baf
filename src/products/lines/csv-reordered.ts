/** Recognises a later CSV header that has the same names in another order. */

/** Returns a test of a row's cells. Without names, it is never true. */
export function reorderedTest(names: readonly string[]): (cells: readonly string[]) => boolean {
  const foldedNames = names.map(folded);
  return (cells) => isReordered(cells, names, trimmed) || isReordered(cells, foldedNames, folded);
}

function trimmed(name: string): string {
  return name.trim();
}

function folded(name: string): string {
  return name.trim().toLowerCase();
}

/** As where files were concatenated. Behind one without a last LF, the first name continues that file's last cell. */
function isReordered(cells: readonly string[], names: readonly string[], nameOf: (cell: string) => string): boolean {
  const isJoined = cells.length === 2 * names.length - 1;
  if (!isJoined && cells.length !== names.length) return false;
  // Almost every row ends the search here.
  if (!names.includes(nameOf(cells.at(-1) ?? ''))) return false;
  const [first = '', ...others] = cells.slice(-names.length).map(nameOf);
  if (others.every((name, index) => name === names[index + 1])) return false;
  const found = new Set(others);
  const [missing, ...more] = names.filter((name) => !found.has(name));
  if (more.length > 0) return false;
  return missing === undefined || (isJoined ? first.includes(missing) : first === missing);
}
