/** Formats the parts of `plan` and `apply` that only a Compose project has. */
import { firstOf } from '../../../crdt/listed.ts';
import {
  describeDifference,
  describeHandling,
  describeSurvival,
  type ProjectReport,
} from '../../compose/project-report.ts';
import { recordTable } from '../layout.ts';
import type { Style } from '../terminal.ts';

export function isProjectReport(answer: object): answer is ProjectReport {
  return 'differences' in answer;
}

export function reportLines(report: ProjectReport, style: Style): readonly string[] {
  const { data, survival, differences } = report;
  const rows = data.map((row) => ({
    MOUNT: row.mount,
    DATA: describeHandling(row),
    SERVICES: firstOf(row.services),
  }));
  return [
    '',
    recordTable(rows, style).trimEnd(),
    style[survival.survives ? 'good' : 'warn'](describeSurvival(report)),
    ...survival.obstacles.map(({ message, remedy }) => `- ${message} ${remedy}`),
    ...(differences.length === 0 ? [] : ['', style.bold('Differences from Docker Compose:')]),
    ...differences.map((difference) => `- ${describeDifference(difference)}`),
  ];
}
