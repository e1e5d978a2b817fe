import { expect, test } from 'vitest';
import { formats, renderPdf } from '../../../daemon/map/pdf.ts';
import { mapPages } from '../../../daemon/map/layout.ts';
import { clusterOf, hostOf, knownOf, oddCluster } from './clusters.ts';
import type { MapInput } from '../../../daemon/map/input.ts';

function pdfFor(known: MapInput, paper: 'a4' | 'a3' = 'a4'): string {
  return renderPdf(mapPages(known, {}, formats[paper]), formats[paper]);
}

/** Extracts the objects of a PDF through its cross-reference table, as a viewer would. */
function objectsOf(pdf: string): string[] {
  const table = Number(/startxref\n(\d+)\n%%EOF\n$/.exec(pdf)?.[1]);
  const [, , ...entries] = pdf.slice(table).split('\n');
  const places = entries
    .filter((entry) => entry.endsWith(' 00000 n '))
    .map((entry) => parseInt(entry));
  return places.map((place, i) => {
    const start = `${i + 1} 0 obj\n`;
    expect(pdf.slice(place, place + start.length)).toBe(start);
    return pdf.slice(place + start.length, pdf.indexOf('\nendobj\n', place));
  });
}

/** Extracts the visible text strings from a PDF. */
function shownIn(pdf: string): string[] {
  return [...pdf.matchAll(/\((.*?)\) Tj/g)].map(([, text = '']) =>
    text
      .replaceAll(/\\(\d{3})/g, (_, code: string) => String.fromCharCode(parseInt(code, 8)))
      .replaceAll(/\\([()\\])/g, '$1'),
  );
}

function wide(text: string): string {
  return Buffer.from(`\ufeff${text}`, 'utf16le').swap16().toString('hex');
}

test('a PDF has a correct cross-reference table and contains only ASCII', () => {
  const pdf = pdfFor(clusterOf(60));
  expect(pdf).toMatch(/^[\n -~]*$/);
  const objects = objectsOf(pdf);
  expect(objects[0]).toContain('/Type /Catalog');
  for (const object of objects) {
    const length = /^<< \/Length (\d+) >>\nstream\n/.exec(object);
    if (length === null) continue;
    expect(object).toHaveLength(length[0].length + Number(length[1]) + '\nendstream'.length);
  }
});

test("the timestamp and every host's name, address and state are searchable", () => {
  const known = clusterOf(300);
  const pdf = pdfFor(known, 'a3');
  const shown = new Set(shownIn(pdf));
  for (const { name, address } of known.hosts) {
    expect(shown).toContain(name);
    expect(shown).toContain(address);
  }
  expect(shown).toContain('dead: last seen 14:01 UTC');
  const pages = /\/Count (\d+)/.exec(pdf)?.[1];
  expect(shown).toContain(`as seen by h1 on 2026-12-20 at 14:02:03 UTC, page 2 of ${pages}`);
});

test('a name that wraps over several lines is searchable as a whole', () => {
  const name = `${'long-'.repeat(12)}one`;
  const pdf = pdfFor(knownOf({ hosts: [hostOf(name)] }));
  expect(shownIn(pdf)).not.toContain(name);
  expect(pdf).toContain(`/ActualText <${wide(name)}>`);
});

test('characters missing from the font are shown as code points and stay searchable', () => {
  const pdf = pdfFor(oddCluster());
  const shown = shownIn(pdf).join('\n');
  expect(shown).toContain('dc=Zürich "1" & <2>');
  expect(shown).toContain('Zürich\u0096\\u{141}ód\\u{17a}');
  expect(shown).toContain('(paren) \\ backslash');
  expect(pdf).toContain(`/ActualText <${wide('東京第二')}>`);
  expect(shown).toContain('is the code point of a character missing from this font');
  expect(shownIn(pdfFor(clusterOf(3))).join()).not.toContain('missing from this font');
});
