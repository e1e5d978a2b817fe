/** One row of the service list. It re-renders only when its own service changes. */
import { store } from '../data/store.ts';
import { Badge } from '../parts/badge.tsx';
import { Row } from '../parts/data-table.tsx';
import { Marks } from '../parts/marks.tsx';
import { Reason } from '../parts/reason.tsx';
import { statusLabel, toneOfWork } from '../parts/tone.ts';
import { at } from '../route.ts';
import { projectName, projectOf } from './list-order.ts';
import { causeOf, countsOf } from './status-format.ts';

/** The number of instance markers that fit in the column. */
const marksMax = 10;

export const serviceColumns = [
  'Service',
  'Status',
  'Instances',
  'Details',
  'Image',
  'Role',
  'Actions',
];

interface ServiceRowProps {
  readonly name: string;
  /** Whether the row is listed outside its project's group. */
  readonly isApart: boolean;
}

export function ServiceRow({ name, isApart }: ServiceRowProps) {
  const service = store.services.row(name);
  if (service === undefined)
    return (
      <Row
        class="service-row gone muted"
        cells={[<span class="name">{name}</span>, <Badge tone="idle" label="Removed" />]}
      />
    );
  const { condition, marks, image, role, todo } = service;
  const counts = countsOf(service);
  const cause = causeOf(service);
  return (
    <Row
      class="service-row"
      cells={[
        <>
          <a class="name" href={at(['services', name])}>
            {name}
          </a>
          {isApart && projectOf(service) !== '' && <small>{projectName(projectOf(service))}</small>}
        </>,
        <Badge tone={toneOfWork(condition)} label={statusLabel(condition)} />,
        counts !== '' && (
          <>
            <Marks
              label={counts}
              marksMax={marksMax}
              marks={marks.map(({ slot, host, condition: state }) => ({
                id: slot,
                tone: toneOfWork(state),
                text: `${slot}${host === null ? '' : ` on ${host}`}: ${state}`,
              }))}
            />
            <small>{counts}</small>
          </>
        ),
        cause !== null && <Reason text={cause} todo={todo} />,
        <code>{image}</code>,
        role,
        <a
          class="button log"
          href={at(['services', name], { to: 'log' })}
          aria-label={`Logs of ${name}`}
        >
          Logs
        </a>,
      ]}
    />
  );
}
