# Copy this file to .gitlab-ci.yml. It shows the plan for merge requests, and deploys the default branch.
#
# In the CI/CD settings of the project, add these variables:
#   WASMATRIX_ADDR          the address of any node
#   CLUSTER_VERSION         the version of your cluster, such as v1.2.3
#   CLUSTER_PLAN_TOKEN      a token with the role viewer; masked
#   CLUSTER_DEPLOY_TOKEN    a token with the role operator; masked and protected
#
# If the nodes are on a private network, as after `cluster up`, also add these. docs/guide/ci.md has the steps.
#   CLUSTER_SSH             USER@HOST for ssh, on that node's host
#   CLUSTER_KNOWN_HOSTS     the line of known_hosts for that host
#   CLUSTER_SSH_KEY         the private key of that user, with the type File
default:
  image: golang:1
  before_script:
    - go install "github.com/wasmatrix/wasmatrix@$CLUSTER_VERSION"
    - | # Debian's Node.js is too old for some frameworks
      if [ -f package.json ] && ! command -v npm; then
        releases=https://nodejs.org/dist/latest-v24.x
        archive=$(curl -fsSL $releases/SHASUMS256.txt | grep -o "node-.*-linux-$(dpkg --print-architecture | sed s/amd64/x64/).tar.gz")
        curl -fsSL "$releases/$archive" | tar -xz -C /usr/local --strip-components 1
      fi
    - |
      if [ -f pnpm-lock.yaml ] || [ -f yarn.lock ]; then npm install --global --force corepack && corepack enable; fi
      if [ -f pnpm-lock.yaml ]; then pnpm install --frozen-lockfile
      elif [ -f yarn.lock ]; then yarn install
      elif [ -f package-lock.json ]; then npm ci
      elif [ -f package.json ]; then npm install
      fi
    - |
      if [ -f Cargo.toml ]; then
        export PATH="$HOME/.cargo/bin:$PATH"
        command -v rustup || curl -fsSL https://sh.rustup.rs | sh -s -- -y --profile minimal
        rustup target add wasm32-wasip2
        apt-get update && apt-get install --yes clang wasi-libc
      fi

.sign-in: &sign-in |
  if [ -n "$CLUSTER_SSH" ]; then
    mkdir -p ~/.ssh
    (umask 077; echo "$(cat "$CLUSTER_SSH_KEY")" >~/.ssh/wasmatrix)
    echo 'IdentityFile ~/.ssh/wasmatrix' >>~/.ssh/config
    echo "$CLUSTER_KNOWN_HOSTS" >>~/.ssh/known_hosts
    wasmatrix login "$WASMATRIX_ADDR" --ssh "$CLUSTER_SSH"
  fi

plan:
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  script:
    - export WASMATRIX_TOKEN="$CLUSTER_PLAN_TOKEN"
    - *sign-in
    - wasmatrix deploy --build --plan

deploy:
  stage: deploy
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: production
  resource_group: production
  script:
    - export WASMATRIX_TOKEN="$CLUSTER_DEPLOY_TOKEN"
    - *sign-in
    - wasmatrix deploy --build
  # After exit code 4, the result is unknown. Repeating a deploy is safe.
  retry:
    max: 2
    exit_codes: 4
