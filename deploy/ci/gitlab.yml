# Copy this file to .gitlab-ci.yml. It shows the plan for merge requests, and deploys the default branch.
#
# In the CI/CD settings of the project, add these variables:
#   WASMATRIX_ADDR          the address of any node
#   CLUSTER_VERSION         the version of your cluster, such as v1.2.3
#   CLUSTER_PLAN_TOKEN      a token with the role viewer; masked
#   CLUSTER_DEPLOY_TOKEN    a token with the role operator; masked and protected
default:
  image: golang:1
  before_script:
    - go install "github.com/wasmatrix/wasmatrix@$CLUSTER_VERSION"

plan:
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  script:
    - WASMATRIX_TOKEN="$CLUSTER_PLAN_TOKEN" wasmatrix deploy --build --plan

deploy:
  stage: deploy
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: production
  resource_group: production
  script:
    - WASMATRIX_TOKEN="$CLUSTER_DEPLOY_TOKEN" wasmatrix deploy --build
  # After exit code 4, the result is unknown. Repeating a deploy is safe.
  retry:
    max: 2
    exit_codes: 4
