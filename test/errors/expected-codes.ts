/** Finds the error codes that the assertions of a test file expect. Pure. */
import ts from 'typescript';

const CODE = /\bERR_MILLRACE(?:_[A-Z]+)+\b/g;
/** Their second argument is what has to happen. */
const EXPECTING = /^assert\.(rejects|throws|match|equal|strictEqual|deepEqual|deepStrictEqual)$/;
/** Calls that make a check out of a code. */
const MATCHERS = /^(coded|withCode|RegExp)$/;

/** What one top-level statement holds. */
interface Statement {
  /** A test or a suite, as opposed to a declaration that all tests of the file may use. */
  readonly isTest: boolean;
  readonly expectations: ts.Node[];
  readonly created: string[];
}

/**
 * The codes without which an assertion of the file fails. An assertion does not count if its test, or a declaration of
 * the file, creates an error with that code: it may then see only the test's own error.
 */
export function expectedCodes(text: string): Set<string> {
  /** A name that is declared more than once stands for nothing. */
  const constants = new Map<string, ts.Node | undefined>();
  const statements = ts.createSourceFile('test.ts', text, ts.ScriptTarget.Latest, true).statements.map((root) => {
    const statement: Statement = { isTest: ts.isExpressionStatement(root), expectations: [], created: [] };
    const visit = (node: ts.Node): void => {
      if (ts.isVariableDeclaration(node) && ts.isIdentifier(node.name)) {
        constants.set(node.name.text, constants.has(node.name.text) ? undefined : node.initializer);
      } else if (ts.isNewExpression(node) && node.expression.getText() === 'MillraceError') {
        statement.created.push(...(node.arguments?.[0]?.getText().match(CODE) ?? []));
      } else if (ts.isCallExpression(node)) {
        const expectation = expectationOf(node);
        if (expectation !== undefined) statement.expectations.push(expectation);
      }
      ts.forEachChild(node, visit);
    };
    visit(root);
    return statement;
  });
  const shared = statements.flatMap(({ isTest, created }) => (isTest ? [] : created));
  const codes = statements.flatMap(({ expectations, created }) =>
    expectations.flatMap((node) => codesIn(node, constants)).filter((code) => !created.includes(code)),
  );
  return new Set(codes.filter((code) => !shared.includes(code)));
}

function expectationOf({ expression, arguments: [first, second] }: ts.CallExpression): ts.Node | undefined {
  const name = expression.getText();
  if (EXPECTING.test(name)) return second;
  if (name !== 'assert.ok' || first === undefined || !ts.isCallExpression(first)) return undefined;
  return first.expression.getText() === 'isMillraceError' ? first.arguments[1] : undefined;
}

/** Looks into no branch and no function: what they hold need not apply. */
function codesIn(node: ts.Node | undefined, constants: ReadonlyMap<string, ts.Node | undefined>): string[] {
  if (node === undefined) return [];
  const within = (child: ts.Node | undefined): string[] => codesIn(child, constants);
  if (ts.isLiteralExpression(node) || ts.isTemplateExpression(node)) return node.getText().match(CODE) ?? [];
  if (ts.isIdentifier(node)) return within(constants.get(node.text));
  if (ts.isArrayLiteralExpression(node)) return node.elements.flatMap(within);
  if (ts.isObjectLiteralExpression(node)) return node.properties.flatMap(within);
  if (ts.isPropertyAssignment(node)) return within(node.initializer);
  const isCall = ts.isCallExpression(node) || ts.isNewExpression(node);
  return isCall && MATCHERS.test(node.expression.getText()) ? within(node.arguments?.[0]) : [];
}
