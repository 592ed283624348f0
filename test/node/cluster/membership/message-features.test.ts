/** A node takes no record from a peer before it has enabled the record's feature (RULES B6). */
import * as assert from 'node:assert/strict';
import { encodeRecord } from '../../../../src/core/record/record-bytes.ts';
import { SEGMENTED_STATE } from '../../../../src/core/record/segment-list.ts';
import { COLLECTIONS, DATATYPES, FEATURES } from '../../../../src/core/ring/features.ts';
import { EMPTY_REGISTER, recordOfState } from '../../../../src/core/strong/register.ts';
import { featureAwaitedBy } from '../../../../src/node/cluster/membership/message-features.ts';
import { encodeRegister } from '../../../../src/wire/strong-forms.ts';
import { suite } from '../../../suite.ts';

const features = suite('the features of peer messages');
const key = 'k';

const stateOf = (format) => ({
  version: 1,
  writtenAt: 1,
  value: { bytes: Uint8Array.of(format, 0, 0), isTyped: true },
});

const assertAwaits = (message, feature) => {
  const others = FEATURES.filter((each) => each !== feature);
  assert.equal(featureAwaitedBy(message, others), feature, message.type);
  assert.equal(featureAwaitedBy(message, FEATURES), undefined, message.type);
};

features('a record waits for its feature, whichever message carries it', () => {
  for (const [format, feature] of [
    [1, DATATYPES],
    [SEGMENTED_STATE, COLLECTIONS],
  ]) {
    const record = encodeRecord(recordOfState(stateOf(format)), 'with-values');
    const entries = [{ key, record }];
    for (const message of [
      ...['write', 'relay', 'site.write', 'answer'].map((type) => ({ type, key, record })),
      ...['deliver', 'surrender', 'fetched'].map((type) => ({ type, entries })),
      { type: 'site.answer', quorum: { record } },
      { type: 'rows', rows: [{ sort: 'a', record }] },
      { type: 'watch.tell', tell: { type: 'answer', answer: { type: 'records', entries } } },
    ]) {
      assertAwaits(message, feature);
    }
  }
});

features('so does the collection of a strong key, whether it is proposed or copied', () => {
  const value = encodeRegister({ ...EMPTY_REGISTER, state: stateOf(SEGMENTED_STATE) });
  const rows = [{ key, row: { value } }];
  assertAwaits({ type: 'strong.accept', key, value }, COLLECTIONS);
  assertAwaits({ type: 'strong.called', answer: { type: 'page', rows } }, COLLECTIONS);
});

features.run();
