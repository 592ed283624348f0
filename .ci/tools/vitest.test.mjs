import * as coterie from 'coterie';
import * as client from 'coterie/client';
import { expect, test, vi } from 'vitest';
import { useBothPackages } from './clients.mjs';
import { useNode } from './requests.cjs';

test('the clients', useBothPackages, 60_000);

test('a node, without warnings', async () => {
  const warn = vi.spyOn(console, 'warn');
  await useNode(coterie, client);
  expect(warn).not.toHaveBeenCalled();
}, 60_000);
