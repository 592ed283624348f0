import * as coterie from 'coterie';
import * as client from 'coterie/client';
import { useNode } from '../requests.cjs';

export async function GET() {
  await useNode(coterie, client);
  return new Response('ok');
}
