// A textarea turns every line end into LF. Text with carriage returns is therefore edited with a reversible substitution.

/** @typedef {{stored: string, shown: string, note: string}} LineEnds note follows the label of the field */

/** @type {LineEnds[]} in order of preference */
const substitutions = [
  { stored: "\n", shown: "\n", note: "" },
  { stored: "\r\n", shown: "\n", note: " · CRLF line ends" },
  { stored: "\r", shown: "\n", note: " · CR line ends" },
  { stored: "\r", shown: "↵", note: " · mixed line ends, ↵ is a carriage return" },
];

/** @type {(text: string, ends: LineEnds) => string} */
export const toEditable = (text, { stored, shown }) => text.replaceAll(stored, shown);

/** @type {(text: string, ends: LineEnds) => string} */
export const toStored = (text, { stored, shown }) => text.replaceAll(shown, stored);

/** @type {(text: string) => LineEnds | undefined} the first substitution with which the text survives a textarea */
export const lineEndsOf = (text) => substitutions.find((ends) => {
  const editable = toEditable(text, ends);
  return !editable.includes("\r") && toStored(editable, ends) === text;
});
