// Every name and value that the console puts into SQL goes through these functions.

const reserved = new Set(`add all alter analyze and array as asc before between bigint binary blob both by call
  cascade case change char character check collate column condition constraint continue convert create cross cube
  cursor database databases dec decimal declare default delete desc describe distinct div double drop dual each else
  empty end escape except exists exit explain false fetch float for force foreign from full fulltext function
  generated get grant group grouping groups having if ignore ilike in index inner inout insert int integer intersect
  interval into is join key keys kill lag lateral lead leading leave left like limit lines load lock long loop match
  maxvalue member mod natural next not null numeric of off offset on option or order out outer over partition
  precision primary procedure range rank read real recursive references regexp release rename repeat replace require
  restrict return returning revoke right rlike row rows schema schemas select separator set show signal smallint sql
  ssl stored system table then tinyint to trailing trigger true union unique unlock unsigned update usage use using
  values varchar virtual when where while window with write xor`.split(/\s+/));

/** Returns a name in backticks, which is valid whatever the name is. */
export function quoted(name: string): string {
  return `\`${name.replaceAll("`", "``")}\``;
}

/** Returns a name as a person would type it in the editor: quoted only if it seems to need it. */
export function typedName(name: string): string {
  return /^[a-z][a-z0-9_]*$/.test(name) && !reserved.has(name) ? name : quoted(name);
}

/** Quotes both parts of a name such as chat.welcome. */
export function qualified(name: string): string {
  return name.split(".").map(quoted).join(".");
}

export function literal(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "''").replaceAll("\0", "\\0")}'`;
}

/** Returns a LIKE pattern that matches any text that contains `text`. */
export function containing(text: string): string {
  return literal(`%${text.replace(/[\\%_]/g, "\\$&")}%`);
}
