/** The consumers of all streams and feeds, those that fail first, then those furthest behind. */
import { addressOf } from './address.js';
import { getJson } from './api.js';
import { byId, element, setBar, setRows, setText } from './dom.js';
import { count, span, time, UNKNOWN } from './format.js';

/** An answer may take the server a look at every stream. */
const INTERVAL_MS = 5_000;

let latest;
let dueAt = 0;

/** The consumers that lag most, and those that fail. All views share the answer. */
export async function survey() {
  if (performance.now() < dueAt) return latest;
  latest = await getJson('/v1/consumers');
  if (latest.surveyedAt !== undefined) dueAt = performance.now() + INTERVAL_MS;
  return latest;
}

export const keyOf = ({ stream, feed, reference }) => JSON.stringify([stream, feed, reference]);

export function ageOf({ lag, oldestUnreadAge }) {
  if (lag === 0 || oldestUnreadAge === 0) return '–';
  return oldestUnreadAge === undefined ? UNKNOWN : span(oldestUnreadAge);
}

export class ConsumersView {
  name = 'Consumers';

  enter() {
    dueAt = 0;
  }

  async refresh(isCurrent) {
    const { consumers: lagging, failing, limit, surveyedAt } = await survey();
    if (!isCurrent()) return;
    const isSurveyed = surveyedAt !== undefined;
    const consumers = [...new Map([...failing, ...lagging].map((each) => [keyOf(each), each])).values()];
    const others = lagging.length < limit ? 'by lag' : `the ${count(limit)} largest lags`;
    setText(byId('lags-count'), `${count(consumers.length)}: those that fail, then ${others}`);
    setText(
      byId('lags-age'),
      isSurveyed
        ? `All streams checked at ${time(surveyedAt).slice(0, -4)} UTC`
        : 'Not all streams are checked yet, so consumers may be missing.',
    );
    byId('lags-empty').hidden = consumers.length > 0 || !isSurveyed;
    const largest = lagging[0]?.lag || 1;
    setRows(byId('lags'), consumers, keyOf, makeRow, (row, consumer) => {
      const { offset, lag } = consumer;
      setText(row.children[2], offset < 0 ? 'none' : count(offset));
      setText(row.children[3].firstElementChild, count(lag));
      setBar(row.children[3].lastElementChild, [{ share: lag / largest, tone: 'one' }]);
      setText(row.children[4], ageOf(consumer));
      fillRetryCells(row, consumer);
    });
  }
}

function makeRow({ stream, feed, reference }) {
  const source = feed === undefined ? element('a', { href: addressOf(stream) }, stream) : `${feed} (feed)`;
  return element(
    'tr',
    {},
    element('th', { scope: 'row' }, reference),
    element('td', {}, source),
    element('td', { class: 'number' }),
    element('td', { class: 'number' }, element('span'), element('div', { class: 'stack', 'aria-hidden': 'true' })),
    element('td', { class: 'number' }),
    ...retryCells(),
  );
}

/** The waiting records and dead letters of `consume`. The style sheet hides these columns while they are empty. */
export function retryCells() {
  return [element('td', { class: 'number retries' }), element('td', { class: 'number retries' })];
}

export function fillRetryCells(row, consumer) {
  const { waiting, deadLetters, deadLetterStream } = consumer;
  const [waitingCell, deadCell] = row.querySelectorAll('.retries');
  setText(waitingCell, waiting === undefined ? '' : count(waiting));
  const href = deadLetterStream && addressOf(deadLetterStream);
  if (deadCell.firstElementChild?.getAttribute('href') !== href)
    deadCell.replaceChildren(href === undefined ? '' : element('a', { href, title: deadLetterStream }));
  setText(deadCell.firstElementChild ?? deadCell, deadLetters === undefined ? '' : count(deadLetters));
  const [name, failure] = [row.firstElementChild, failureOf(consumer)];
  if (failure === '') name.firstElementChild?.remove();
  else setText(name.firstElementChild ?? name.appendChild(element('div', { class: 'last-error' })), failure);
}

function failureOf({ overtaken, lastError, nextRetryAt }) {
  const at = (milliseconds) => `${time(milliseconds).slice(0, -4)} UTC`;
  const lines = [
    overtaken && 'overtaken: records were removed before it read them',
    lastError && `Last error at ${at(lastError.time)}, record ${count(lastError.offset)}, attempt ${lastError.attempt}`,
    lastError?.message,
    nextRetryAt && `Next retry at ${at(nextRetryAt)}`,
  ];
  return lines.filter(Boolean).join('\n');
}
