// Turns Kysely's queries into KalamDB's SQL, which is MySQL's with a few additions.
import { MysqlQueryCompiler, PrimitiveValueListNode, RawNode, ValueNode, type BinaryOperationNode, type CompiledQuery,
  type DeleteQueryNode, type InsertQueryNode, type OperationNode, type OperatorNode, type QueryId, type RootOperationNode,
  type SchemableIdentifierNode, type UpdateQueryNode, type ValueListNode } from "kysely";
import type { Scope } from "../typed.js";

/** The SQL for the words that can follow a slash in a table's name. In quotes, each would be a user's id. */
const ownerKeywords = new Map([["groups", "groups"], ["members", "@members"], ["user", "user"], ["all", "*"]]);

export class Compiler extends MysqlQueryCompiler {
  constructor(private readonly scope: Scope | undefined) {
    super();
  }

  override compileQuery(node: RootOperationNode, id: QueryId): CompiledQuery {
    const query = super.compileQuery(node, id);
    return this.scope ? Object.freeze({ ...query, scope: this.scope }) : query;
  }

  /** Kysely's names have at most two parts, so `chat/groups.t` stands for `chat.groups.t`. */
  protected override visitSchemableIdentifier(node: SchemableIdentifierNode): void {
    const parts = node.schema?.name.split(/[./]/) ?? [];
    // A column's name can't include the owner.
    const inColumn = this.nodeStack.at(-3)?.kind === "ReferenceNode";
    for (const [i, name] of (inColumn && parts.length > 1 ? [] : parts).entries()) {
      const keyword = i === 1 && (name === "groups" || node.schema!.name.includes("/")) && ownerKeywords.get(name);
      if (keyword) this.append(keyword);
      else this.visitNode({ kind: "IdentifierNode", name } as typeof node.identifier);
      this.append(".");
    }
    this.visitNode(node.identifier);
  }

  /** DEFAULT VALUES is `() VALUES ()`. */
  protected override visitInsertQuery({ defaultValues, ...node }: InsertQueryNode): void {
    const values = { kind: "ValuesNode", values: [{ kind: "PrimitiveValueListNode", values: [] }] } as const;
    super.visitInsertQuery(defaultValues ? { ...node, columns: [], values } : node);
  }

  /** RETURNING comes after ORDER BY and LIMIT. */
  protected override visitDeleteQuery({ returning, ...node }: DeleteQueryNode): void {
    super.visitDeleteQuery(returning ? { ...node, endModifiers: [returning, ...node.endModifiers ?? []] } : node);
  }

  protected override visitUpdateQuery({ returning, ...node }: UpdateQueryNode): void {
    super.visitUpdateQuery(returning ? { ...node, endModifiers: [returning, ...node.endModifiers ?? []] } : node);
  }

  /** The JSON helpers build rows with `json_object(name, column, ...)`. */
  protected override visitRaw(node: RawNode): void {
    const parameters = node.parameters.map((list, i) => {
      if (!node.sqlFragments[i]!.endsWith("json_object(") || !RawNode.is(list)) return list;
      // The list has a name, a comma, a value, a comma, and so on.
      const items = list.parameters.map((item, j) => (j % 4 === 2 && item.kind === "ReferenceNode" ? unrounded(item) : item));
      return { ...list, parameters: items };
    });
    super.visitRaw({ ...node, parameters });
  }

  /** IS NOT DISTINCT FROM is `<=>`. An array in a test for equality is one JSON value, although Kysely makes it a list. */
  protected override visitBinaryOperation(node: BinaryOperationNode): void {
    const { operator } = node.operator as OperatorNode;
    if (/^(=|!=|<>|<=>|is (not )?distinct from)$/.test(operator) && PrimitiveValueListNode.is(node.rightOperand)) {
      node = { ...node, rightOperand: ValueNode.create(node.rightOperand.values) };
    }
    if (operator !== "is distinct from" && operator !== "is not distinct from") return super.visitBinaryOperation(node);
    this.append(operator === "is distinct from" ? "(not (" : "((");
    super.visitBinaryOperation({ ...node, operator: { kind: "OperatorNode", operator: "<=>" } as OperatorNode });
    this.append("))");
  }

  protected override visitPrimitiveValueList(node: PrimitiveValueListNode): void {
    if (!this.appendedEmptyList(node.values)) super.visitPrimitiveValueList(node);
  }

  protected override visitValueList(node: ValueListNode): void {
    if (!this.appendedEmptyList(node.values)) super.visitValueList(node);
  }

  /** `IN ()` is a syntax error, but the server takes an empty array as the list. */
  private appendedEmptyList(values: readonly unknown[]): boolean {
    if (values.length > 0 || this.parentNode?.kind !== "BinaryOperationNode") return false;
    this.append("(");
    this.appendValue([]);
    this.append(")");
    return true;
  }
}

/** Returns a column as JSON, with a string for a BIGINT or DECIMAL that has more digits than a JavaScript number. */
function unrounded(column: OperationNode): RawNode {
  const json = "json_extract(json_array(?), '$[0]')";
  const text = `cast(${json} as char)`;
  const quoted = `cast(json_quote(${text}) as json)`;
  // JSON calls a DECIMAL a DOUBLE, but only a real one has the same text after a conversion.
  const fragments = (`case when length(${text}) <= 15 then ${json} when json_type(${json}) like '%INTEGER' then ${quoted} ` +
    `when json_type(${json}) not in ('DOUBLE', 'DECIMAL') then ${json} ` +
    `when cast(cast(cast(${text} as double) as json) as char) = ${text} then ${json} else ${quoted} end`).split("?");
  return RawNode.create(fragments, fragments.slice(1).map(() => column));
}
