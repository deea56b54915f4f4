// A pool of mysql2 with its defaults. POST /entries with `number` inserts a row, and tries only once.

import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { isIP } from "node:net";
import { text } from "node:stream/consumers";
import { createPool } from "mysql2/promise";

const { DB_HOST, DB_PORT, DB_SOCKET, DB_CA, DB_NAME, DB_PASSWORD, HTTP_PORT } = process.env;

const pool = createPool({
  ...(DB_SOCKET ? { socketPath: DB_SOCKET } : { host: DB_HOST, port: Number(DB_PORT) }),
  // With an IP address, `verifyIdentity` looks for "localhost" in the certificate. Only the CA can be verified then.
  ...(DB_CA && { ssl: { ca: readFileSync(DB_CA), verifyIdentity: !isIP(DB_HOST) } }),
  database: DB_NAME,
  user: DB_NAME,
  password: DB_PASSWORD,
});

if (process.argv[2] === "install") {
  await pool.query("CREATE TABLE entries (id BIGINT AUTO_INCREMENT PRIMARY KEY, number BIGINT NOT NULL UNIQUE)");
  await pool.end();
} else {
  createServer(async (request, response) => {
    try {
      const number = Number(new URLSearchParams(await text(request)).get("number"));
      await pool.execute("INSERT INTO entries (number) VALUES (?)", [number]);
      response.writeHead(201).end(JSON.stringify({ stored: number }));
    } catch (error) {
      response.writeHead(500).end(String(error));
    }
  }).listen(Number(HTTP_PORT), "127.0.0.1");
}
