/**
 * Warns if a bundler has included the node. This module is imported first, since most such bundles
 * crash while they load a dependency. It does not throw, since a bundle that leaves out only LMDB
 * can serve.
 */
import { standardOutput } from './log-output.ts';

// In a CommonJS bundle, the URL is undefined.
if (!String(import.meta.url).includes('/bundle-warning.')) {
  standardOutput('stderr').write(
    'coterie: this bundle includes coterie, which then cannot find its native code and other files. ' +
      'Leave it out, as with esbuild --packages=external, or with serverExternalPackages in Next.js\n',
  );
}
