/**
 * Finds cycles in a graph of names: the strongly connected components with more than one member (Tarjan 1972), in
 * sorted order. The search is iterative so that a chain of 10,000 services cannot overflow the call stack. Self-edges
 * and edges to unknown names are ignored.
 */
import { compareText } from './codec.ts';

interface Visit {
  readonly name: string;
  readonly index: number;
  /** The lowest index of an open visit that this one reaches. */
  low: number;
  next: number;
}

export function cyclesOf(edges: ReadonlyMap<string, readonly string[]>): string[][] {
  const cycles: string[][] = [];
  // A name whose component is complete has the index Infinity, so that it lowers no other.
  const indexes = new Map<string, number>();
  const open: string[] = [];
  const visits: Visit[] = [];
  const enter = (name: string): void => {
    visits.push({ name, index: indexes.size, low: indexes.size, next: 0 });
    indexes.set(name, indexes.size);
    open.push(name);
  };
  const leave = ({ name, index, low }: Visit): void => {
    visits.pop();
    const parent = visits.at(-1);
    if (parent !== undefined) parent.low = Math.min(parent.low, low);
    if (low !== index) return;
    const members = open.splice(open.lastIndexOf(name));
    for (const member of members) indexes.set(member, Infinity);
    if (members.length > 1) cycles.push(members.toSorted(compareText));
  };
  for (const start of edges.keys()) {
    if (!indexes.has(start)) enter(start);
    for (let visit = visits.at(-1); visit !== undefined; visit = visits.at(-1)) {
      const target = edges.get(visit.name)?.[visit.next++];
      if (target === undefined) leave(visit);
      else if (indexes.has(target)) visit.low = Math.min(visit.low, indexes.get(target)!);
      else if (edges.has(target)) enter(target);
    }
  }
  return cycles.toSorted((a, b) => compareText(a[0] ?? '', b[0] ?? ''));
}
