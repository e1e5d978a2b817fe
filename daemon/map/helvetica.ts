/**
 * The character set and widths of Helvetica, which every PDF viewer provides. Arial and Liberation Sans, which browsers
 * substitute for it, have the same widths.
 */

export interface Font {
  readonly size: number;
  readonly isBold: boolean;
}

export type Measure = (text: string, font: Font) => number;

/** Characters grouped by width, in thousandths of the font size. */
const regular: Readonly<Record<number, string>> = {
  191: "'",
  222: 'ijl‚‘’',
  260: '|¦',
  278: ' !,./:;I[\\]ft·ÌÍÎÏìíîï',
  333: '()-`r„ˆ‹“”˜›¡¨²³´¸¹',
  334: '{}',
  350: '•',
  355: '"',
  365: 'º',
  370: 'ª',
  389: '*',
  400: '°',
  469: '^',
  500: 'Jcksvxyzšžçýÿ',
  537: '¶',
  549: '±÷',
  552: '¯',
  556: '#$0123456789?L_abdeghnopqu€ƒ†‡–¢£¤¥§«»àáâãäåèéêëðñòóôõöùúûüþ',
  576: 'µ',
  584: '+<=>~¬×',
  611: 'FTZŽ¿ßø',
  667: '&ABEKPSVXYŠŸÀÁÂÃÄÅÈÉÊËÝÞ',
  722: 'CDHNRUwÇÐÑÙÚÛÜ',
  737: '©®',
  778: 'GOQÒÓÔÕÖØ',
  833: 'Mm',
  834: '¼½¾',
  889: '%æ',
  944: 'Wœ',
  1000: '…‰Œ—™Æ',
  1015: '@',
};

const bold: Readonly<Record<number, string>> = {
  238: "'",
  278: ' ,./I\\ijl‚‘’·ÌÍÎÏìíîï',
  280: '|¦',
  333: '!()-:;[]`ftˆ‹˜›¡¨²³´¸¹',
  350: '•',
  365: 'º',
  370: 'ª',
  389: '*r{}',
  400: '°',
  474: '"',
  500: 'z„“”ž',
  549: '±÷',
  552: '¯',
  556: '#$0123456789J_aceksvxy€ƒ†‡–š¢£¤¥§«¶»àáâãäåçèéêëýÿ',
  576: 'µ',
  584: '+<=>^~¬×',
  611: '?FLTZbdghnopquŽ¿ßðñòóôõöøùúûüþ',
  667: 'EPSVXYŠŸÈÉÊËÝÞ',
  722: '&ABCDHKNRUÀÁÂÃÄÅÇÐÑÙÚÛÜ',
  737: '©®',
  778: 'GOQwÒÓÔÕÖØ',
  833: 'M',
  834: '¼½¾',
  889: '%mæ',
  944: 'Wœ',
  975: '@',
  1000: '…‰Œ—™Æ',
};

const widths = { regular: widthsOf(regular), bold: widthsOf(bold) };

/**
 * The width assumed for characters that Helvetica lacks. They are drawn in a fallback font, where few characters are
 * wider than the font size.
 */
const otherWidth = 1_000;

function widthsOf(table: Readonly<Record<number, string>>): ReadonlyMap<string, number> {
  return new Map(
    Object.entries(table).flatMap(([width, characters]) =>
      Array.from(characters, (character) => [character, Number(width)] as const),
    ),
  );
}

/** Measures a text as the sum of its character widths, without kerning. */
export const widthOnScreen: Measure = (text, { size, isBold }) => {
  const known = isBold ? widths.bold : widths.regular;
  let width = 0;
  for (const character of text) width += known.get(character) ?? otherWidth;
  return (width * size) / 1_000;
};

export const widthInPdf: Measure = (text, font) => widthOnScreen(escapeForPdf(text), font);

/** Replaces characters that Helvetica lacks with their code points, so that different names remain distinguishable. */
export function escapeForPdf(text: string): string {
  if (isPrintableAscii(text)) return text;
  return Array.from(text, (character) =>
    widths.regular.has(character) ? character : `\\u{${character.codePointAt(0)?.toString(16)}}`,
  ).join('');
}

/** Whether the text is printable ASCII, which every font and encoding supports. */
export function isPrintableAscii(text: string): boolean {
  return /^[ -~]*$/.test(text);
}

/** The Windows-1252 characters from 0x80 to 0x9F, with a space for each unassigned code. All other codes match Latin-1. */
const upperCodes = '€ ‚ƒ„…†‡ˆ‰Š‹Œ Ž  ‘’“”•–—˜™š›œ žŸ';

/** Returns a character's code in PDF's WinAnsi encoding. Valid only for characters returned by `escapeForPdf`. */
export function winAnsiCode(character: string): number {
  const place = character === ' ' ? -1 : upperCodes.indexOf(character);
  return place < 0 ? (character.codePointAt(0) ?? 0) : 0x80 + place;
}
