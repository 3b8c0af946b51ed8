// The table app.notes for Drizzle, on a pool of one connection that all users share.
import { int, mysqlTable, text } from "drizzle-orm/mysql-core";
import { drizzle } from "drizzle-orm/mysql2";

export const notes = mysqlTable("notes", { id: int().autoincrement().primaryKey(), body: text().notNull() });
export const db = drizzle({ connection: { uri: process.env.DATABASE_URL, connectionLimit: 1 } });
