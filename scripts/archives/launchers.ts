// The scripts in bin/ of an archive. Each runs one program of the package on the archive's Node.js.

/** `command -p` finds readlink whatever PATH is, and `exec` lets the server receive the signals. */
export function shellLauncher(program: string): string {
  return `#!/bin/sh
self=$0
if [ -L "$self" ]; then self=$(command -p readlink -f -- "$self") || exit; fi
case $self in /*) ;; *) self=./$self ;; esac
top=$(cd -P "\${self%/*}/.." && pwd -P) || exit
exec "$top/node/bin/node" "$top/lib/apogee/bin/${program}.js" "$@"
`
}

/** Outside a subroutine, %~dp0 is the current directory if the command was quoted and found on the PATH. */
export function cmdLauncher(program: string): string {
  return String.raw`@echo off
setlocal
call :locate
"%APOGEE_BIN_DIR%..\node\node.exe" "%APOGEE_BIN_DIR%..\lib\apogee\bin\PROGRAM.js" %*
exit /b %errorlevel%
:locate
set "APOGEE_BIN_DIR=%~dp0"
exit /b
`
    .replace('PROGRAM', program)
    .replaceAll('\n', '\r\n')
}
