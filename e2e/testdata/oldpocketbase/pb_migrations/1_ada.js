migrate((app) => {
  const ada = new Record(app.findCollectionByNameOrId('users'), { email: 'ada@example.com' });
  ada.setPassword('only for this test');
  ada.set('avatar', $filesystem.fileFromBytes('<svg xmlns="http://www.w3.org/2000/svg"/>', 'ada.svg'));
  app.save(ada);
});
