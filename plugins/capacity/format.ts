/** Text that the CLI and the web UI share. */
import type { RentingRole, ScaledService } from './answers.ts';

export function serviceCells(row: ScaledService): Record<string, string> {
  return {
    Service: row.service,
    Instances: String(row.instances),
    Range: `${row.min}-${row.max}`,
    Wanted: String(row.wanted),
    'Load per instance': row.load,
    Details: row.details,
  };
}

export function describeProvider(role: RentingRole): string {
  const { machines, max, size, provider, price, manager } = role;
  if (manager === null) return `up to ${max} ${size} at ${provider}`;
  return `${machines.length} of at most ${max} ${size} at ${provider}${price && `, each ${price}`}, managed by ${manager}`;
}

export function roleNotes({ problem, advice }: RentingRole): readonly string[] {
  return [problem ? `${problem.text}; ${problem.todo}` : '', advice].filter(Boolean);
}
