#!/usr/bin/env bash
# Runs ShellCheck on every file that is named *.sh or starts with a shell's shebang.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

{
  git ls-files --cached --others --exclude-standard '*.sh'
  git grep --untracked -InE '^#!.*[/ ](ba|da)?sh( |$)' | sed -n 's/^\([^:]*\):1:.*/\1/p'
} | sort -u | tr '\n' '\0' | xargs -0 shellcheck
