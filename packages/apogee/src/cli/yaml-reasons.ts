/** The messages of the parser can quote a password, so its codes are explained here. */
const REASONS: Readonly<Record<string, string>> = {
  BAD_DQ_ESCAPE: 'a backslash in double quotes must be doubled',
  BAD_INDENT: 'the indentation is wrong, or a bracket is not closed',
  BAD_SCALAR_START: 'a value that begins with a special character needs quotes',
  BLOCK_AS_IMPLICIT_KEY: 'the indentation is wrong, or a value with `: ` is not quoted',
  MISSING_CHAR: 'a quote, a bracket, a colon or a space is missing',
  MULTILINE_IMPLICIT_KEY: 'a field name must be followed by a colon and a regular space',
  MULTIPLE_DOCS: 'only one document is allowed',
  TAB_AS_INDENT: 'a line is indented with a tab instead of spaces',
  TAG_RESOLVE_FAILED: 'a value that begins with ! needs quotes',
  UNEXPECTED_TOKEN: 'the indentation is wrong, or text follows a closing quote or bracket',
}

/** Explains an error code of the YAML parser. */
export function yamlReason(code: string): string {
  return REASONS[code] ?? code
}
