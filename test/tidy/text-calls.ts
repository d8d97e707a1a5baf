/** Finds the strings that reach Node's encoders without `flat`. It needs the types, which the other rules do not. */
import ts from 'typescript';

/** Methods of Node that measure or encode their first argument in a fast API call, by the type that declares them. */
const ENCODERS: Readonly<Record<string, readonly string[]>> = {
  BufferConstructor: ['from', 'byteLength'],
  Buffer: ['write'],
  ServerResponse: ['write', 'end'],
  ClientRequest: ['write', 'end'],
};

/** The arguments in `files` that may be concatenated strings. */
export function unflattenedTexts(files: readonly string[], options: ts.CompilerOptions): ts.Expression[] {
  const program = ts.createProgram(files, options);
  const checker = program.getTypeChecker();
  const names = new Set(Object.values(ENCODERS).flat());
  const found: ts.Expression[] = [];
  const partsOf = (type: ts.Type): readonly ts.Type[] => (type.isUnionOrIntersection() ? type.types : [type]);
  const typesOf = (node: ts.Node): readonly ts.Type[] => partsOf(checker.getTypeAtLocation(node)).flatMap(partsOf);
  const visit = (node: ts.Node): void => {
    ts.forEachChild(node, visit);
    if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return;
    const { expression: receiver, name } = node.expression;
    const [text] = node.arguments;
    if (text === undefined || !names.has(name.text) || ts.isStringLiteralLike(text)) return;
    if (ts.isCallExpression(text) && text.expression.getText() === 'flat') return;
    const isEncoder = typesOf(receiver).some((type) => ENCODERS[type.getSymbol()?.name ?? '']?.includes(name.text));
    if (isEncoder && typesOf(text).some(({ flags }) => (flags & ts.TypeFlags.StringLike) !== 0)) found.push(text);
  };
  for (const file of files) visit(program.getSourceFile(file)!);
  return found;
}
