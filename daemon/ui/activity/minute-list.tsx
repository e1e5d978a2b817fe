/** Shows activity grouped by minute. Routine events are collapsed. */
import { dayOf, dayWords, secondOf } from '../log/times.ts';
import { HappeningLine } from './happening-line.tsx';
import { keyOf } from './happening.ts';
import type { Happening } from './happening.ts';
import { minutesOf } from './minutes.ts';
import type { Minute } from './minutes.ts';

export function MinuteList({ rows }: { readonly rows: readonly Happening[] }) {
  const minutes = minutesOf(rows);
  return (
    <>
      {minutes.map((minute, i) => (
        <section key={minute.at} class="minute">
          {dayOf(minute.at) !== dayOf(minutes[i - 1]?.at ?? new Date().toISOString()) && (
            <h2 class="day">{dayWords(minute.at)}</h2>
          )}
          <h2>{secondOf(minute.at).slice(0, 5)}</h2>
          <MinuteRows minute={minute} />
        </section>
      ))}
    </>
  );
}

function MinuteRows({ minute: { told, routine } }: { readonly minute: Minute }) {
  return (
    <div>
      <ul>
        {told.map((one) => (
          <HappeningLine key={keyOf(one.row)} told={one} />
        ))}
      </ul>
      {routine.length > 0 && (
        <details class="routine">
          <summary>
            {routine.length === 1 ? '1 routine event' : `${routine.length} routine events`} from
            Trellis
          </summary>
          <ul>
            {routine.map((one) => (
              <HappeningLine key={keyOf(one.row)} told={one} />
            ))}
          </ul>
        </details>
      )}
    </div>
  );
}
