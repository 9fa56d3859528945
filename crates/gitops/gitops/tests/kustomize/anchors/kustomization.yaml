resources: [objects.yaml]
namespace: &namespace here
commonAnnotations:
  namespace: *namespace
