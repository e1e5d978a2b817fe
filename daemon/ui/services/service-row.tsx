/** One row of the service list. It re-renders only when its own service changes. */
import { store } from '../data/store.ts';
import { Marks } from '../parts/marks.tsx';
import { Sign } from '../parts/sign.tsx';
import { toneOfWork } from '../parts/tone.ts';
import { at } from '../route.ts';
import { projectName, projectOf } from './list-order.ts';
import { stateLine } from './state-words.ts';

/** The number of instance markers that fit in the column. */
const marksMax = 10;

interface ServiceRowProps {
  readonly name: string;
  /** Whether the row is listed outside its project's group. */
  readonly isApart: boolean;
}

export function ServiceRow({ name, isApart }: ServiceRowProps) {
  const service = store.services.row(name);
  if (service === undefined)
    return (
      <li class="service-row gone muted">
        <Sign tone="idle" />
        <span class="name">{name}</span>
        <span class="how">has been removed</span>
      </li>
    );
  const { condition, marks, image, role } = service;
  const line = stateLine(service);
  return (
    <li class="service-row">
      <Sign tone={toneOfWork(condition)} />
      <a class="name" href={at(['services', name])}>
        {name}
      </a>
      <Marks
        label={line}
        marksMax={marksMax}
        marks={marks.map(({ slot, host, condition: state }) => ({
          id: slot,
          tone: toneOfWork(state),
          text: `${slot}${host === null ? '' : ` on ${host}`}: ${state}`,
        }))}
      />
      <span class="how">{line}</span>
      <span class="what muted">
        <code>{image}</code> · {role}
        {isApart && ` · ${projectName(projectOf(service))}`}
      </span>
      <a
        class="button log"
        href={at(['services', name], { to: 'log' })}
        aria-label={`Log of ${name}`}
      >
        Log
      </a>
    </li>
  );
}
