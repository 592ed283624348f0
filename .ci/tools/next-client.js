import { useBothPackages } from '../clients.mjs';

export async function GET() {
  await useBothPackages();
  return new Response('ok');
}
