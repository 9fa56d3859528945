# Two layers have an object of the same name: each means its own. A name may be that which another had.
resources: [one, two, objects.yaml]
nameSuffix: -z
