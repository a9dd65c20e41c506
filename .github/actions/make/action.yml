name: make
description: Runs make as root, and caches Go's modules, its build results and the binary of the last release.
inputs:
  targets:
    description: The targets, separated by spaces.
    required: true

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      id: go
      with:
        go-version: '1.26'
        check-latest: true
        cache: false # Each job compiles another variant of the tree, and needs its own cache.
    - uses: actions/cache@v4
      with:
        path: ${{ runner.temp }}/cache
        # An entry is never replaced, so each commit saves its own, and starts from the newest one.
        key: ${{ inputs.targets }}/${{ steps.go.outputs.go-version }}/${{ github.sha }}
        restore-keys: |
          ${{ inputs.targets }}/${{ steps.go.outputs.go-version }}/
          ${{ inputs.targets }}/
    # Root is needed to install test clients and to create network namespaces. The cache is saved by the user.
    - shell: bash
      env:
        TARGETS: ${{ inputs.targets }}
        CACHE: ${{ runner.temp }}/cache
      run: |
        sudo env "PATH=$PATH" CI=true "XDG_CACHE_HOME=$CACHE" "GOMODCACHE=$CACHE/modules" make $TARGETS
        sudo chown -R "$(id -u)" "$CACHE"
    - if: failure()
      uses: actions/upload-artifact@v4
      with:
        name: failures of ${{ inputs.targets }}, attempt ${{ github.run_attempt }}
        path: bin/failures
        if-no-files-found: ignore
