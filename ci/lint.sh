#!/usr/bin/env bash
# Lints shell scripts (shellcheck), Python files (ruff) and workflows (actionlint), and type-checks
# Python files other than tests (mypy). Leaves out the files in ci/unlinted.txt, and the stored
# samples in fixtures/released. Needs shellcheck and python3-venv.
set -euo pipefail
cd "$(dirname "$0")/.."
source ci/steps.sh

declare -A unlinted
while read -r file; do
    if [ ! -f "$file" ]; then
        echo "ci/unlinted.txt lists $file, which does not exist; correct or remove the line" >&2
        exit 1
    fi
    unlinted[$file]=yes
done < <(grep -v '^#' ci/unlinted.txt)

files=$(git -c core.quotePath=false ls-files --cached --others --exclude-standard -- ':!fixtures/released')
shell=() python=() typed=()
while read -r file; do
    if [ ! -f "$file" ] || [ -n "${unlinted[$file]:-}" ]; then continue; fi
    # A file without an extension is recognized by its first line.
    first=
    if [[ ${file##*/} != *.* ]]; then read -r first <"$file" || true; fi
    if [[ $file == *.sh || $first == '#!'*sh ]]; then
        shell+=("$file")
    elif [[ $file == *.py || $first == '#!'*python* ]]; then
        python+=("$file")
        [[ /$file =~ /tests/|/test(_[^/]*)?\.py$|_test\.py$ ]] || typed+=("$file")
    fi
done <<<"$files"

tools=target/linters/bin
test -x $tools/pip || python3 -m venv target/linters
$tools/pip install --quiet --disable-pip-version-check ruff==0.17.8 mypy==2.5.0

echo "shellcheck: ${shell[*]}"
shellcheck --external-sources "${shell[@]}"
echo "ruff: ${python[*]}"
$tools/ruff check --no-cache --isolated --target-version py311 --line-length 110 \
    --select E,F,W,B,I,UP "${python[@]}"
echo "mypy: ${typed[*]}"
# Each file is checked alone, because scripts in different directories may have the same name.
for file in "${typed[@]}"; do
    $tools/mypy --cache-dir target/mypy --strict --allow-untyped-calls --follow-imports silent \
        --ignore-missing-imports "$file"
done

if install_from_conda actionlint actionlint=1.7.12; then
    target/actionlint/bin/actionlint .github/workflows/*.yml ci/github-workflow.yml
else
    echo "SKIPPED: actionlint is not available from conda-forge"
fi
