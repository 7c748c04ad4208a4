// Looks up a value at a given time. A *column* is a list of rows, sorted by the time or the moment from which each is valid.

// The number of rows in a column up to a given time. Each row begins with its start time, or is only that time.
export function rowsUpTo(rows, time) {
  let low = 0,
    high = rows?.length ?? 0;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((rows[middle][0] ?? rows[middle]) <= time) low = middle + 1;
    else high = middle;
  }
  return low;
}
export const rowAt = (rows, time) => rows?.[rowsUpTo(rows, time) - 1] ?? null;
export const valueAt = (rows, time, otherwise = 0) => rowAt(rows, time)?.[1] ?? otherwise;
export const rowAfter = (rows, time) => rows?.[rowsUpTo(rows, time)] ?? null;

// A function that calls `indexOf` only once for each list of rows.
export function indexed(indexOf) {
  const indexes = new WeakMap();
  return rows => indexes.get(rows) ?? indexes.set(rows, indexOf(rows)).get(rows);
}

// A column of the intervals that are in force. An interval is [since, until, …], and they are sorted by `since`.
const inForceOf = indexed(rows => {
  const column = [];
  for (const time of [...new Set(rows.flatMap(row => row.slice(0, 2)))].sort((a, b) => a - b)) {
    const [before = -Infinity, older = []] = column.at(-1) ?? [];
    const begun = rows.slice(rowsUpTo(rows, before), rowsUpTo(rows, time));
    column.push([time, [...older, ...begun].filter(([, until]) => time < until)]);
  }
  return column;
});
export const inForceAt = (rows, time) => valueAt(inForceOf(rows), time, []);
