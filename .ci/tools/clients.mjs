import * as client from 'coterie/client';
import * as sessions from 'coterie/express-session';
import * as keyv from 'coterie/keyv';
import * as light from 'coterie-client';
import * as lightSessions from 'coterie-client/express-session';
import * as lightKeyv from 'coterie-client/keyv';
import { usePackage } from './requests.cjs';

export const useBothPackages = async () => {
  await usePackage(client, keyv, sessions);
  await usePackage(light, lightKeyv, lightSessions);
};
