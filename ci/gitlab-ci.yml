# Example for GitLab CI: four jobs each run a shard of gate.toml, and a fifth gives the verdict.
# Build the image with `ci/release.sh --image` and push it to your registry.
# Power cuts, disk faults and containers need a runner with `privileged = true`.
stages: [runs, verdict]

default:
  image:
    name: registry.example/faultbench
    entrypoint: [""]

runs:
  stage: runs
  parallel: 4
  script:
    - faultbench doctor
    - faultbench gate gate.toml --unjudged
      --shard $CI_NODE_INDEX/$CI_NODE_TOTAL --results-dir part-$CI_NODE_INDEX
  artifacts:
    when: always
    paths: ["part-*"]
    exclude: ["part-*/.secrets/*"]

verdict:
  stage: verdict
  when: always
  script:
    - faultbench gate merge part-* --junit gate.xml
  artifacts:
    when: always
    paths: [gate.xml, store]
    exclude: ["store/.secrets/*"]
    reports:
      junit: gate.xml
