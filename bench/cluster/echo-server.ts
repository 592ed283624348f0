/** The unit of measure: a server that returns what it receives. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { WebSocketServer } from 'ws';
import { answerQuestions } from '../support/worker.ts';

const server = new WebSocketServer({ port: 0, host: '127.0.0.1', perMessageDeflate: false });
server.on('connection', (ws) => ws.on('message', (data, binary) => ws.send(data, { binary })));
const listening = once(server, 'listening');
answerQuestions(() => listening.then(() => (server.address() as AddressInfo).port));
