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
import type { ApplyAnswer } from '../../operations/desired/desired-answers.ts';

export function isProjectReport(answer: object): answer is ProjectReport {
  return 'differences' in answer;
}

/** The fields that have no effect on a project's report. */
const routineFields =
  /^(services\/[^/]+\/(image|env|command|entrypoint|labels)|images|files|secrets)(\/|$)/;

/** Whether the report of an apply would only repeat that of the one before. */
export function isRoutineUpdate({ dryRun, hash, changes, more }: ApplyAnswer): boolean {
  if (dryRun) return false;
  return hash === null || (more === 0 && changes.every(({ path }) => routineFields.test(path)));
}

/** An ignored setting changes no field, so it may be new even in a routine update. */
export function ignoredSettingLines({ differences }: ProjectReport): readonly string[] {
  return differences.filter(({ code }) => code.endsWith('setting-ignored')).map(describeDifference);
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
