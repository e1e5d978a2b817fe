/** Shows a Compose project's data, whether it survives the loss of a host, and its differences from Docker Compose. */
import { firstOf } from '../../../crdt/listed.ts';
import {
  describeDifference,
  describeHandling,
  describeSurvival,
  type ProjectReport,
} from '../../compose/project-report.ts';
import { Warning, MessageText } from '../parts/messages.tsx';
import { DataTable, Row } from '../parts/data-table.tsx';

const columns = ['Mount', 'Data', 'Services'];

export function ProjectReportPart({ report }: { readonly report: ProjectReport }) {
  return (
    <>
      <DataTable label="Data" columns={columns}>
        {report.data.map((row) => (
          <Row
            key={`${row.handling} ${row.mount}`}
            cells={[<b>{row.mount}</b>, describeHandling(row), firstOf(row.services)]}
          />
        ))}
      </DataTable>
      <p>
        <MessageText text={describeSurvival(report)} />
      </p>
      {report.survival.obstacles.map(({ message, remedy }) => (
        <Warning key={message}>
          <MessageText text={`${message} ${remedy}`} />
        </Warning>
      ))}
      {report.differences.length > 0 && <p>Differences from Docker Compose:</p>}
      {report.differences.map((difference) => (
        <Warning key={difference.message} word="Note">
          <MessageText text={describeDifference(difference)} />
        </Warning>
      ))}
    </>
  );
}
