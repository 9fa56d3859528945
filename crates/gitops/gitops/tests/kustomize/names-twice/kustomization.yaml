namePrefix: outer-
namespace: media
resources:
  - ../names
