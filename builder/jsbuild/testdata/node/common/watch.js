exports.skipIfNoWatch = () => {};
