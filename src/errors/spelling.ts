/** Finds the name that a caller meant. */

/** Longer text is data, and comparing it would cost more than it helps. */
const LENGTH_MAX = 64;

/** The name among `known` that differs from `given` only in case, in separators or by a slip or two. */
export function nearestName(given: string, known: Iterable<string>): string | undefined {
  if (given.length > LENGTH_MAX) return undefined;
  const letters = lettersOf(given);
  let nearest: string | undefined;
  let least = letters.length > 5 ? 3 : 2;
  for (const name of known) {
    const edits = editsBetween(letters, lettersOf(name));
    if (edits < least) [nearest, least] = [name, edits];
  }
  return nearest;
}

function lettersOf(name: string): string {
  return name.toLowerCase().replaceAll(/[-_]/g, '');
}

/** Counts insertions, deletions, replacements and swaps of neighbours. */
function editsBetween(a: string, b: string): number {
  const rows: number[][] = [];
  const at = (i: number, j: number): number => rows[i]?.[j] ?? Infinity;
  for (let i = 0; i <= a.length; i += 1) {
    const row = [i];
    rows.push(row);
    for (let j = 1; j <= b.length; j += 1) {
      const replaced = at(i - 1, j - 1) + (a[i - 1] === b[j - 1] ? 0 : 1);
      const swapped = a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1] ? at(i - 2, j - 2) + 1 : Infinity;
      row.push(Math.min(at(i - 1, j) + 1, at(i, j - 1) + 1, replaced, swapped));
    }
  }
  return at(a.length, b.length);
}
