# Sourced by the stages of `explore` that run another build of Node.

# conda_node PREFIX ARGUMENT...: installs from conda-forge alone. micromamba keeps the download for the next run.
conda_node() {
  if ! command -v micromamba >/dev/null; then
    echo 'micromamba is missing: install it, and run this stage again.' >&2
    return 1
  fi
  micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$@"
}
