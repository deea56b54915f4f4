const mysql = require("mysql2/promise");

async function main() {
  const pool = mysql.createPool(require(`${process.env.SETTINGS}/database.cjs`));
  const [rows] = await pool.query({ sql: process.env.QUERY, rowsAsArray: true });
  console.log(rows[0][0]);
  await pool.end();
}

main().catch((error) => {
  console.error(error.message);
  process.exit(1);
});
