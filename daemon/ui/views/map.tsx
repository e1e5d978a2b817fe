/** The cluster map. Its layout is stable, so an offline host keeps its position. Selecting a box shows its connections. */
import { computed } from '@preact/signals';
import type { MapAnswer, MapBox } from '../../answers/map.ts';
import { boxShapes, headerShapes, laneShapes } from '../../map/scene.ts';
import { selectionOf } from '../../map/selection.ts';
import { fittedLength, type Shape } from '../../map/shapes.ts';
import { callApi } from '../data/api.ts';
import { useLoaded, useRequest } from '../data/requests.ts';
import { save, fromBase64 } from '../data/bytes.ts';
import { store } from '../data/store.ts';
import { Paragraphs, Problem } from '../parts/status.tsx';
import { at, go, route, setQuery } from '../route.ts';
import { Connections } from '../parts/connections.tsx';
import { Button } from '../parts/buttons.tsx';

/** A fingerprint of the data that the map depends on. The map is reloaded when it changes. */
const seen = computed(() =>
  JSON.stringify([
    store.hosts.all().map(({ id, name, state, roles }) => [id, name, state, roles]),
    store.services.all().map(({ name, condition, marks }) => [name, condition, marks]),
    store.leases.all().map(({ name, holder }) => [name, holder]),
  ]),
);

export default function ClusterMap() {
  const { problem, attempt } = useRequest();
  const { query } = route.value;
  const lane = query.get('lane');
  const selected = query.get('box');
  const load = async (signal: AbortSignal): Promise<MapAnswer | null> => {
    const asked = { lane: lane ?? undefined, select: selected ?? undefined };
    const answer = await callApi('cluster/map', asked, { signal });
    return 'boxes' in answer ? answer : null;
  };
  const { data: map, problem: loadError } = useLoaded(load, [seen.value, lane, selected]);
  const savePdf = (): void => void attempt(() => download(map?.cluster ?? 'cluster'));
  return (
    <>
      {map !== null && <PrintHeading map={map} />}
      <div class="over-list on-screen">
        <h1>Map</h1>
        <span class="muted">{map !== null && `${map.hosts} · ${map.services}`}</span>
        <div class="buttons">
          {lane !== null && (
            <Button onClick={() => setQuery({ lane: null, box: null })}>Show full map</Button>
          )}
          <Button onClick={() => print()}>Print</Button>
          <Button onClick={savePdf}>Download PDF</Button>
        </div>
      </div>
      <Problem text={loadError ?? problem.value} />
      {map === null ? <p class="muted">Loading…</p> : <Diagram map={map} selected={selected} />}
      <p class="muted on-screen">
        Click a box to show its connections. Click it again to open its page.
      </p>
      <Connections />
    </>
  );
}

/**
 * The heading of a printed map, with the cluster name and the time. It uses the same text as the map that the API
 * exports.
 */
function PrintHeading({ map }: { readonly map: MapAnswer }) {
  const [name, ...about] = headerShapes(map).flatMap((shape) =>
    shape.kind === 'text' ? shape.lines : [],
  );
  return (
    <div class="on-paper">
      <h1>{name}</h1>
      <Paragraphs texts={about} />
    </div>
  );
}

function Diagram({ map, selected }: { readonly map: MapAnswer; readonly selected: string | null }) {
  const selection = selected === null ? null : selectionOf(map, selected);
  return (
    <div class="map" tabIndex={0} role="group" aria-label="Map of the cluster">
      <svg viewBox={`0 80 ${map.width} ${map.height - 80}`} width={map.width}>
        {map.lanes.map((lane) => (
          <Shapes key={lane.name} shapes={laneShapes(lane)} />
        ))}
        <Shapes shapes={selection?.curves ?? []} />
        {map.boxes.map((box) => (
          <Box
            key={box.id}
            box={box}
            isSelected={box.id === selected}
            isAside={selection?.ids.has(box.id) === false}
          />
        ))}
        <g class="labels">
          <Shapes shapes={selection?.labels ?? []} />
        </g>
      </svg>
    </div>
  );
}

interface BoxProps {
  readonly box: MapBox;
  readonly isSelected: boolean;
  readonly isAside: boolean;
}

function Box({ box, isSelected, isAside }: BoxProps) {
  const act = (): void => {
    const address = addressOf(box);
    if (address === null) setQuery({ lane: box.lane, box: null });
    else if (isSelected) go(address);
    else setQuery({ box: box.id });
  };
  return (
    <g
      role="button"
      tabIndex={0}
      class={isAside ? 'aside' : ''}
      aria-pressed={isSelected}
      onClick={act}
      onKeyDown={(event) => {
        if (event.key !== 'Enter' && event.key !== ' ') return;
        event.preventDefault();
        act();
      }}
    >
      <Shapes shapes={boxShapes(box)} />
    </g>
  );
}

/**
 * Returns the URL that a box on the cluster map links to, or null if the box stands for a collapsed group of hosts or
 * services.
 */
function addressOf({ kind, name }: MapBox): string | null {
  if (kind === 'host') return at(['hosts', name]);
  if (kind === 'service') return at(['services', name]);
  return kind === 'storage' ? at(['leases']) : null;
}

function Shapes({ shapes }: { readonly shapes: readonly Shape[] }) {
  return shapes.map((shape, i) =>
    shape.kind === 'path' ? (
      <path
        key={i}
        d={shape.outline}
        fill={shape.fill === undefined ? 'none' : `var(--${shape.fill})`}
        stroke={shape.stroke === undefined ? 'none' : `var(--${shape.stroke})`}
        stroke-width={shape.width ?? 1}
        stroke-dasharray={shape.isDashed === true ? '5 4' : 'none'}
      />
    ) : (
      <text
        key={i}
        font-size={shape.size}
        font-weight={shape.isBold ? 600 : 400}
        fill={`var(--${shape.colour})`}
      >
        {shape.lines.map((line, n) => (
          <tspan
            key={n}
            x={shape.x}
            y={shape.y + n * shape.lineHeight}
            textLength={fittedLength(line, shape)}
            lengthAdjust="spacingAndGlyphs"
          >
            {line}
          </tspan>
        ))}
      </text>
    ),
  );
}

async function download(cluster: string): Promise<void> {
  const file = await callApi('cluster/map', { format: 'pdf' });
  if (!('base64' in file)) return;
  const bytes = fromBase64(file.base64);
  save(`${cluster}.pdf`, new Blob([bytes], { type: 'application/pdf' }));
}
