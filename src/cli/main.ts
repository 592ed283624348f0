#!/usr/bin/env node
/**
 * Starts the command from its bundle, which loads in half the time. In a checkout, a change of the
 * source deletes the bundle, and the compiled files run until the next full build.
 */
import { existsSync } from 'node:fs';

const bundle = new URL('../bundle/command.js', import.meta.url);

await (existsSync(bundle) ? import(bundle.href) : import('./command.ts'));
