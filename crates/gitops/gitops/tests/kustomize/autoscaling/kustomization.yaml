namePrefix: pre-
namespace: scaled
resources: [objects.yaml]
